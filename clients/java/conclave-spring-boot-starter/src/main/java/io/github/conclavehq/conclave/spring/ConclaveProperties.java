package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.ClientBuilder;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.NewJob;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.stream.Stream;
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
 * @param listeners The job listeners.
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
        @DefaultValue ListenerSettings listeners,
        @DefaultValue DiscoverySettings discovery) {
    /**
     * The settings of the SQL fence.
     *
     * @param dataSource The name of the DataSource bean to fence, which is dataSource if Boot has created it.
     * @param idleTimeout How long a fenced transaction may be idle. By default, only a successor ends it, after the TTL.
     * @param shedlock Whether ShedLock's tasks are fenced. By default, they are if a data source is named.
     * @param unfencedTasks The names of ShedLock's tasks that are not fenced.
     */
    public record FenceSettings(
            @Nullable String dataSource,
            @Nullable Duration idleTimeout,
            @Nullable Boolean shedlock,
            @DefaultValue List<String> unfencedTasks) {}

    /**
     * The settings of all job listeners.
     *
     * @param enabled Whether this process runs them.
     * @param concurrency How many jobs each runs at a time, unless its annotation has a number.
     * @param maxAttempts The number of attempts after which a failed job is dead-lettered. By default, the job's own.
     * @param timeout The time limit of each attempt, which is stored in the queue's policy. 0 removes it.
     * @param grace How long running jobs get to finish when the application stops.
     * @param queues The settings that take precedence for single queues, by their names.
     */
    public record ListenerSettings(
            @DefaultValue("true") boolean enabled,
            @DefaultValue("1") int concurrency,
            @Nullable Integer maxAttempts,
            @Nullable Duration timeout,
            @DefaultValue("20s") Duration grace,
            @DefaultValue Map<String, QueueSettings> queues) {
        /** Returns the settings of a queue's listener, whose annotation has a concurrency or 0. */
        ListenerSettings of(String queue, int annotated) {
            return new ListenerSettings(
                    own(queue, QueueSettings::enabled).orElse(enabled),
                    own(queue, QueueSettings::concurrency).orElse(annotated != 0 ? annotated : concurrency),
                    own(queue, QueueSettings::maxAttempts).orElse(maxAttempts),
                    own(queue, QueueSettings::timeout).orElse(timeout),
                    own(queue, QueueSettings::grace).orElse(grace),
                    Map.of());
        }

        /** Boot drops punctuation from a key, and from an environment variable also the case. */
        private <T> Optional<T> own(String queue, Function<QueueSettings, @Nullable T> setting) {
            return Stream.concat(Stream.of(queue), queues.keySet().stream().filter(key -> relax(key)
                            .equals(relax(queue))))
                    .flatMap(key -> Optional.ofNullable(queues.get(key)).map(setting).stream())
                    .findFirst();
        }

        private static String relax(String name) {
            return name.toLowerCase(Locale.ROOT).replaceAll("\\p{Punct}", "");
        }

        NewJob withAttempts(NewJob job) {
            return maxAttempts == null ? job : job.maxAttempts(maxAttempts);
        }
    }

    /**
     * The settings of one queue's listener. Each is by default that of all listeners.
     *
     * @param enabled Whether this process runs it.
     * @param concurrency How many jobs it runs at a time.
     * @param maxAttempts The number of attempts after which a failed job is dead-lettered.
     * @param timeout The time limit of each attempt.
     * @param grace How long running jobs get to finish when the application stops.
     */
    public record QueueSettings(
            @Nullable Boolean enabled,
            @Nullable Integer concurrency,
            @Nullable Integer maxAttempts,
            @Nullable Duration timeout,
            @Nullable Duration grace) {}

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
        return configure(Conclave.builder().environment(variables).exitOnLoss(exitOnLoss));
    }

    /** Applies the settings that a test's client has too. */
    ClientBuilder configure(ClientBuilder builder) {
        builder.timeout(timeout).ttl(ttl).interruptOnLoss(interruptOnLoss);
        return releaseOnDisconnect == null ? builder : builder.releaseOnDisconnect(releaseOnDisconnect);
    }

    /** Leaves out the password. */
    @Override
    public String toString() {
        return "ConclaveProperties" + endpoints;
    }
}
