package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Config;
import io.github.conclavehq.conclave.internal.call.Credentials;
import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.session.Exit;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Certificates;
import io.github.conclavehq.conclave.internal.util.Log;
import io.github.conclavehq.conclave.internal.wire.Values;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/** The settings of a client. A setting that is not made comes from the CLI's environment variable, if it has one. */
public final class ClientBuilder {
    private Map<String, String> environment = System.getenv();
    private @Nullable String endpoints;
    private @Nullable String namespace;
    private Credentials.@Nullable Login login;
    private @Nullable Path ca;
    private @Nullable Path cert;
    private @Nullable Path key;
    private @Nullable Supplier<SSLContext> tls;
    private @Nullable String identity;
    private System.@Nullable Logger logger;
    private @Nullable ClientObserver observer;
    private long timeoutMs = 15_000;
    private long ttlMs = 10_000;
    private long graceMs;
    private boolean exitOnLoss;
    private boolean interruptOnLoss;
    private Supplier<Map<String, String>> jobHeaders = Map::of;

    ClientBuilder() {}

    /** Reads the {@code CONCLAVE_*} variables from a map, instead of the environment of the process. */
    public ClientBuilder environment(Map<String, String> variables) {
        environment = Map.copyOf(variables);
        return this;
    }

    /** Sets the nodes, as URLs or {@code HOST:PORT}. Default: CONCLAVE_ENDPOINTS, or 127.0.0.1:7400. */
    public ClientBuilder endpoints(String... urls) {
        endpoints = String.join(",", List.of(urls));
        return this;
    }

    /** Sets the namespace. Default: CONCLAVE_NAMESPACE, or {@code default}. */
    public ClientBuilder namespace(String name) {
        namespace = Args.name("the namespace", name);
        return this;
    }

    /** Logs in with a password. Default: CONCLAVE_USER and CONCLAVE_PASSWORD. */
    public ClientBuilder user(String name, String password) {
        login = new Credentials.Login(Args.name("the user", name), Objects.requireNonNull(password), null);
        return this;
    }

    /** Logs in with the OIDC ID token in a file, which is read for each login. Default: CONCLAVE_ID_TOKEN_FILE. */
    public ClientBuilder idTokenFile(Path file) {
        login = new Credentials.Login("", "", file.toAbsolutePath());
        return this;
    }

    /** Trusts the CAs in a PEM file, which is read for each connection. Default: CONCLAVE_CACERT, or the JVM's. */
    public ClientBuilder caFile(Path file) {
        ca = Objects.requireNonNull(file);
        return this;
    }

    /** Sets the client's PEM files, which are read for each connection. Default: CONCLAVE_CERT and CONCLAVE_KEY. */
    public ClientBuilder certificate(Path certFile, Path keyFile) {
        cert = Objects.requireNonNull(certFile);
        key = Objects.requireNonNull(keyFile);
        return this;
    }

    /** Sets the source of each connection's TLS context, instead of files. It must not block or throw. */
    public ClientBuilder sslContext(Supplier<SSLContext> source) {
        tls = Objects.requireNonNull(source);
        return this;
    }

    /** Sets the owner name that others see on this client's grants. Default: the main class or jar. */
    public ClientBuilder identity(String name) {
        identity = Args.name("the identity", name);
        return this;
    }

    /** Sets how long a call is retried. It does not limit waits. Default: 15 s. */
    public ClientBuilder timeout(Duration timeout) {
        timeoutMs = Args.millis("the timeout", timeout, 1, Args.YEAR_MS);
        return this;
    }

    /** Sets the default TTL of sessions, from 100 ms to 24 h. Default: 10 s. */
    public ClientBuilder ttl(Duration ttl) {
        ttlMs = Lease.Settings.ttl(ttl);
        return this;
    }

    /**
     * Lets a session expire once its connections have been closed for a grace period, so that the grants of a crashed
     * process pass on before the TTL. Use 100 ms for direct connections, and at least 1 s behind a proxy. It may be at
     * most half the TTL. Default: off.
     */
    public ClientBuilder releaseOnDisconnect(Duration grace) {
        graceMs = Args.millis("releaseOnDisconnect", grace, 50, Args.DAY_MS / 2);
        return this;
    }

    /** Halts the JVM with exit code 4 if code still runs under a lost lock or term when its time to stop is over. */
    public ClientBuilder exitOnLoss(boolean exit) {
        exitOnLoss = exit;
        return this;
    }

    /**
     * Also signals blocks by interrupting their threads, repeatedly. An interrupt ends {@code join} and
     * {@code Future.get}, so start a block's other work with {@link Grant#executor}. Default: off.
     */
    public ClientBuilder interruptOnLoss(boolean interrupt) {
        interruptOnLoss = interrupt;
        return this;
    }

    /** Adds headers, such as a tenant, to each job. It runs on the caller's thread, and not for schedules. */
    public ClientBuilder jobHeaders(Supplier<Map<String, String>> source) {
        jobHeaders = Objects.requireNonNull(source);
        return this;
    }

    /** Sets the observer of waits, blocks, terms, jobs and losses, such as {@code OpenTelemetryObserver.create()}. */
    public ClientBuilder observer(ClientObserver target) {
        observer = Objects.requireNonNull(target);
        return this;
    }

    /** Sets the logger, which the client calls on a thread of its own. Default: the system logger of this package. */
    public ClientBuilder logger(System.Logger target) {
        logger = Objects.requireNonNull(target);
        return this;
    }

    /**
     * Validates the settings, and returns a client. It connects when it is first used.
     *
     * @throws IllegalArgumentException if a setting or a variable is invalid, or a TLS file cannot be loaded
     */
    public Conclave build() {
        Log log = new Log(logger != null ? logger : System.getLogger(Conclave.class.getPackageName()));
        Supplier<SSLContext> source = tls(log);
        boolean secure = source != null || variable("INSECURE_TRANSPORT", "").matches("(?i)false|f|0");
        Config config = new Config(
                Config.parseEndpoints(endpoints != null ? endpoints : variable("ENDPOINTS", "127.0.0.1:7400"), secure),
                source != null ? source : Config::defaultTls,
                namespace != null ? namespace : variable("NAMESPACE", "default"),
                login != null ? login : loginFromEnvironment(),
                identity != null ? identity : program(),
                timeoutMs,
                ttlMs,
                graceMs,
                exitOnLoss,
                interruptOnLoss,
                jobHeaders,
                observer == null ? null : new Observed.Setting(observer));
        if (exitOnLoss) {
            Exit.prepare(log);
        }
        return new Conclave(new Rpc(config, log));
    }

    private String variable(String name, String fallback) {
        String value = environment.getOrDefault("CONCLAVE_" + name, "");
        return value.isEmpty() ? fallback : value;
    }

    private @Nullable Path file(@Nullable Path set, String name) {
        return set != null || variable(name, "").isEmpty() ? set : Path.of(variable(name, ""));
    }

    private @Nullable Supplier<SSLContext> tls(Log log) {
        if (tls != null) {
            Args.require(ca == null && cert == null, "set either sslContext or TLS files");
            return tls;
        }
        Path caFile = file(ca, "CACERT");
        Path certFile = file(cert, "CERT");
        Path keyFile = file(key, "KEY");
        boolean none = caFile == null && certFile == null && keyFile == null;
        return none ? null : new Certificates(caFile, certFile, keyFile, log::warnOnce);
    }

    private Credentials.@Nullable Login loginFromEnvironment() {
        String[] user = variable("USER", "").split(":", 2);
        Path idToken = file(null, "ID_TOKEN_FILE");
        if (user[0].isEmpty()) {
            return idToken == null ? null : new Credentials.Login("", "", idToken);
        }
        Args.require(idToken == null, "CONCLAVE_USER and CONCLAVE_ID_TOKEN_FILE cannot both be set");
        String password = user.length == 2 ? user[1] : environment.get("CONCLAVE_PASSWORD");
        Args.require(password != null, "the user has no password; set CONCLAVE_PASSWORD");
        return new Credentials.Login(user[0], password, null);
    }

    /** Returns the main class or the name of the jar, without the arguments, which may be secret. */
    private static String program() {
        String command = System.getProperty("sun.java.command", "java").split(" ", 2)[0];
        return Values.clip(command.replaceFirst(".*[/\\\\]", ""), 256);
    }
}
