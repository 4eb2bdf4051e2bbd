package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.ClientBuilder;
import io.github.conclavehq.conclave.Conclave;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

/**
 * The settings of the starter. Those of the connection are named like the client's environment variables.
 *
 * @param endpoints The nodes, as URLs or HOST:PORT. By default, 127.0.0.1:7400.
 * @param namespace The namespace.
 * @param user The name of the user that logs in with a password.
 * @param password The password of that user.
 * @param idTokenFile A file with an OIDC ID token, which is read for each login.
 * @param cacert A PEM file with the CAs to trust.
 * @param cert A PEM file with the client's certificate.
 * @param key A PEM file with the client's key.
 * @param sslBundle The name of an SSL bundle, instead of those three files.
 * @param timeout How long a call is retried.
 * @param ttl How long locks, terms and instances outlast a process that has crashed.
 * @param releaseOnDisconnect The grace period after which they end if the connections of the process have closed.
 * @param exitOnLoss Whether the JVM halts if code still runs under a lost lock or term.
 * @param interruptOnLoss Whether such code is interrupted.
 * @param fence The SQL fence.
 * @param discovery The registration of this application.
 */
@ConfigurationProperties("conclave")
public record ConclaveProperties(
        @DefaultValue List<String> endpoints,
        @Nullable String namespace,
        @Nullable String user,
        @Nullable String password,
        @Nullable String idTokenFile,
        @Nullable String cacert,
        @Nullable String cert,
        @Nullable String key,
        @Nullable String sslBundle,
        @DefaultValue("15s") Duration timeout,
        @DefaultValue("10s") Duration ttl,
        @Nullable Duration releaseOnDisconnect,
        boolean exitOnLoss,
        boolean interruptOnLoss,
        @DefaultValue FenceSettings fence,
        @DefaultValue DiscoverySettings discovery) {
    /**
     * The settings of the SQL fence.
     *
     * @param dataSource The name of the DataSource bean to fence, which is dataSource if Boot has created it.
     * @param idleTimeout How long a fenced transaction may be idle. By default, the TTL.
     * @param shedlock Whether ShedLock's tasks are fenced.
     */
    public record FenceSettings(@Nullable String dataSource, @Nullable Duration idleTimeout, boolean shedlock) {}

    /**
     * The settings of service discovery, which needs Spring Cloud.
     *
     * @param enabled Whether Spring Cloud finds services in Conclave.
     * @param register Whether this application registers its web server, under spring.application.name.
     * @param host The host at which others reach it. By default, spring.cloud.client.ip-address.
     * @param zone The zone of this instance.
     * @param metadata Further metadata of this instance.
     */
    public record DiscoverySettings(
            @DefaultValue("true") boolean enabled,
            @DefaultValue("true") boolean register,
            @Nullable String host,
            @DefaultValue("") String zone,
            @DefaultValue Map<String, String> metadata) {}

    /** Returns a builder with these settings, except for the SSL bundle. */
    ClientBuilder builder() {
        Map<String, String> variables = new HashMap<>(System.getenv());
        BiConsumer<String, @Nullable String> set = (name, value) -> {
            if (value != null) {
                variables.put("CONCLAVE_" + name, value);
            }
        };
        set.accept("ENDPOINTS", endpoints.isEmpty() ? null : String.join(",", endpoints));
        set.accept("NAMESPACE", namespace);
        set.accept("USER", user);
        set.accept("PASSWORD", password);
        set.accept("ID_TOKEN_FILE", idTokenFile);
        set.accept("CACERT", cacert);
        set.accept("CERT", cert);
        set.accept("KEY", key);
        ClientBuilder builder = Conclave.builder()
                .environment(variables)
                .timeout(timeout)
                .ttl(ttl)
                .exitOnLoss(exitOnLoss)
                .interruptOnLoss(interruptOnLoss);
        return releaseOnDisconnect == null ? builder : builder.releaseOnDisconnect(releaseOnDisconnect);
    }

    /** Leaves out the password. */
    @Override
    public String toString() {
        return "ConclaveProperties" + endpoints;
    }
}
