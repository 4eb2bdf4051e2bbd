package io.github.conclavehq.conclave.internal.transport;

import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/** The connections to a node for either the calls or the renewals: pipelines, and idle plain HTTP connections. */
public final class Channel {
    /** A larger request would delay the others in a pipeline. */
    private static final int MAX_PIPED_BYTES = 256 << 10;
    /** How long plain HTTP is used after an upgrade was rejected. */
    private static final double FALLBACK_MS = 30_000;

    private static final int MAX_CONNECTIONS = 32;
    private static final double MAX_IDLE_MS = 30_000;

    /** Bounds the plain requests that do not wait. */
    final Gate gate = new Gate(MAX_CONNECTIONS);

    private final Endpoint node;
    private final Threads threads;
    /** A pipeline has the token with which it was opened. */
    private final Map<String, Pipeline> pipelines = new ConcurrentHashMap<>();

    private final Deque<Connection> idle = new ArrayDeque<>();
    private volatile double plainUntil = -Time.FOREVER;
    private volatile boolean closed;

    Channel(Endpoint node, Threads threads) {
        this.node = node;
        this.threads = threads;
    }

    /** Sends a request, and returns its pipeline. It returns null if the request needs plain HTTP. */
    @Nullable
    Pipeline send(String token, Exchange exchange) {
        Pipeline pipeline = exchange.body.length > MAX_PIPED_BYTES ? null : pipeline(token);
        while (pipeline != null && !pipeline.send(exchange)) {
            forget(token, pipeline);
            pipeline = pipeline(token);
        }
        return pipeline;
    }

    /** Returns the pipeline for a token, which may still be connecting, or null if there can be none. */
    public @Nullable Pipeline pipeline(String token) {
        Pipeline found = pipelines.get(token);
        return found != null || Time.ms() < plainUntil ? found : open(token);
    }

    private synchronized @Nullable Pipeline open(String token) {
        return closed
                ? null
                : pipelines.computeIfAbsent(token, absent -> {
                    Pipeline pipeline = new Pipeline(node, this, token, threads);
                    pipeline.start();
                    return pipeline;
                });
    }

    void forget(String token, Pipeline pipeline) {
        pipelines.remove(token, pipeline);
    }

    void fallBack() {
        plainUntil = Time.ms() + FALLBACK_MS;
    }

    /** Returns an idle connection that is still open. */
    @Nullable
    Connection reuse() {
        for (Connection found = poll(); found != null; found = poll()) {
            if (Time.ms() - found.idleSince < MAX_IDLE_MS && found.isUsable()) {
                return found;
            }
            found.close();
        }
        return null;
    }

    private synchronized @Nullable Connection poll() {
        return idle.pollLast();
    }

    synchronized boolean keep(Connection connection) {
        connection.idleSince = Time.ms();
        return !closed && idle.size() < MAX_CONNECTIONS && idle.add(connection);
    }

    /** Makes later requests use new connections. */
    synchronized void disconnect() {
        idle.forEach(Connection::close);
        idle.clear();
        List.copyOf(pipelines.values()).forEach(Pipeline::retire);
    }

    synchronized void close() {
        closed = true;
        disconnect();
    }
}
