package io.github.conclavehq.conclave.internal.registry;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.call.Follower;
import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;

/** Keeps the pool of a service current, from its first use until it or its client is closed. */
public final class FollowedService implements AutoCloseable {
    /** How long a watch trusts a stream without a message. */
    public static final double IDLE_MS = 30_000;

    private static volatile @Nullable BiFunction<Object, String, FollowedService> opener;

    private final Rpc rpc;
    private final String service;
    private final InstancePool pool;
    private final Signal stop;
    private final AtomicBoolean following = new AtomicBoolean();
    /** Completes with the first list or error. */
    private final CompletableFuture<@Nullable Void> known = new CompletableFuture<>();

    private volatile boolean listed;
    private volatile @Nullable ConclaveException failure;

    /** {@code onFallback} runs when the pool begins to choose expired instances, and must not block. */
    public FollowedService(Rpc rpc, String service, String zone, Map<String, String> where, Runnable onFallback) {
        this.rpc = rpc;
        this.service = service;
        stop = new Signal(rpc.closing);
        pool = new InstancePool(zone, where, () -> {
            rpc.log.warn(this + " has no usable instance; using those whose sessions have expired");
            onFallback.run();
        });
    }

    /** Is called once, when the client's class is initialized. */
    public static void install(BiFunction<Object, String, FollowedService> open) {
        opener = open;
    }

    /** Returns a service of a client, for the Spring starter. */
    public static FollowedService of(Object client, String service) {
        return Objects.requireNonNull(opener).apply(client, service);
    }

    /** Returns the pool, which may not have a list yet. */
    public InstancePool pool() {
        return pool;
    }

    /** Returns the pool once it has a list. */
    public InstancePool await(double timeoutMs) {
        if (!listed) {
            if (!following.getAndSet(true)) {
                rpc.threads.run(this::follow);
            }
            rpc.closing.await(known, timeoutMs);
        }
        rpc.closing.check();
        if (!listed) {
            ConclaveException error = failure;
            throw Errors.about(
                    error != null ? error : Errors.of(Reason.UNAVAILABLE, "no node has listed it in time"), this);
        }
        return pool;
    }

    /** Records a failed connection to an instance. */
    public void failed(String address, Throwable cause) {
        if (pool.failed(address, Time.ms())) {
            rpc.log.warn(address + " of " + this + " is unreachable: " + cause);
        }
    }

    private void follow() {
        for (Backoff backoff = new Backoff(); !stop.aborted(); stop.pause(backoff.next(0))) {
            try (var watch =
                    new Follower<>(rpc, () -> new Wire.WatchInstancesRequest().service(service), stop, IDLE_MS)) {
                while (true) {
                    Wire.WatchInstancesResponse response = watch.next();
                    pool.apply(response, Time.ms());
                    listed = true;
                    known.complete(null);
                    backoff.reset();
                }
            } catch (ConclaveException e) {
                failure = e;
                known.complete(null);
                rpc.log.retry(
                        backoff.failures() == 0 && !stop.aborted(),
                        "the list of " + this + " is stale, retrying: " + e.getMessage());
            }
        }
    }

    @Override
    public void close() {
        stop.abort(Errors.of(Reason.CLOSED, "the watch is closed"));
        stop.close();
    }

    @Override
    public String toString() {
        return "service \"" + service + "\"";
    }
}
