package io.github.conclavehq.conclave.internal.call;

import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.transport.Endpoint;
import io.github.conclavehq.conclave.internal.transport.Endpoints;
import io.github.conclavehq.conclave.internal.transport.Failure;
import io.github.conclavehq.conclave.internal.util.Log;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Method;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/** What all calls of a client share. */
public final class Rpc {
    public static final double ATTEMPT_TIMEOUT_MS = 5000;
    private static final double WARN_INTERVAL_MS = 5000;

    public final Config config;
    public final Log log;
    public final Threads threads = new Threads();
    public final Endpoints endpoints;
    public final Credentials credentials;
    /** Aborts when the client begins to close. */
    public final Signal closing = new Signal();
    /** Aborts when its cleanup has ended too. */
    public final Signal stopped = new Signal();

    final RequestIds ids = new RequestIds();
    /** Waits would hold back the done_below of other calls. */
    final RequestIds waitIds = new RequestIds();

    private final AtomicReference<@Nullable String> address = new AtomicReference<>();
    private volatile double warnedAt = -Time.FOREVER;

    public Rpc(Config config, Log log) {
        this.config = config;
        this.log = log;
        endpoints = new Endpoints(config.endpoints().stream()
                .map(uri -> new Endpoint(uri, config.tls(), threads))
                .toList());
        credentials = new Credentials(this, config.login());
        if (config.namespace().equals("default") || config.namespace().contains("@")) {
            address.set(config.namespace());
        }
    }

    /** Returns the namespace as name@id, so that no request reaches a recreated one. The first call resolves it. */
    String namespace(Signal signal, double timeoutMs) {
        String name = config.namespace();
        if (address.get() == null) {
            Call<Wire.ListNamespacesResponse> call = new Call<>(this, new Wire.ListNamespacesRequest().name(name));
            List<Wire.Namespace> found = call.until(signal).timeout(timeoutMs).run().namespaces;
            if (found.size() != 1 || !found.get(0).name.equals(name)) {
                String message = "namespace \"" + name + "\" does not exist, or the user has no permission in it;"
                        + " check CONCLAVE_NAMESPACE and the user's roles, or run: conclave namespace create " + name;
                throw Errors.of(Reason.NAMESPACE_NOT_FOUND, message);
            }
            address.compareAndSet(null, name + "@" + Integer.toUnsignedString(found.get(0).id));
        }
        return Objects.requireNonNull(address.get());
    }

    /** While a test uses a sandbox, conclave-junit lists the servers and the namespaces of tests in this property. */
    void checkSandbox(Endpoint node) {
        String allowed = System.getProperty("conclave.junit.sandboxes");
        if (allowed != null
                && Collections.disjoint(
                        List.of(allowed.split(" ")),
                        List.of(node.url, config.namespace().replaceFirst("@.*", "")))) {
            throw Errors.of(
                    Reason.OUTSIDE_SANDBOX,
                    "a test uses a sandbox, so this client must not call " + node.url
                            + "; pass the code sandbox.client(), or build its client with sandbox.builder()");
        }
    }

    /** Sends a request to one node. */
    public <O> O attempt(
            Endpoint node, Request<O> request, Signal signal, double timeoutMs, Runnable rejected, Runnable sending)
            throws Failure {
        checkSandbox(node);
        Credentials.Attempt<Endpoint.Reply<O>> send = (token, ms) -> {
            if (request instanceof Wire.GrantLeaseRequest) {
                node.renewals.pipeline(token); // so that the first renewal needs no descriptor or handshake
            }
            return node.call(request, token, signal, ms, sending);
        };
        Endpoint.Reply<O> reply = credentials.authorize(node, signal, timeoutMs, rejected, send);
        endpoints.follow(node, reply.leader());
        return reply.message();
    }

    /** Logs a retry. Persistent failures are warnings, at a limited rate. */
    void logRetry(Method method, Failure failure, boolean persistent) {
        boolean warn = persistent && !failure.routine && Time.ms() - warnedAt > WARN_INTERVAL_MS;
        if (warn) {
            warnedAt = Time.ms();
        }
        log.retry(warn, method.name() + " failed, retrying: " + failure.getMessage());
    }

    public void stop() {
        stopped.abort(closing.reason());
        endpoints.all.forEach(Endpoint::close);
    }
}
