package io.github.conclavehq.conclave.internal.transport;

import io.github.conclavehq.conclave.AuthException;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Traffic;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.function.Function;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.jspecify.annotations.Nullable;

/**
 * One upgraded connection that carries many calls and streams. A thread of the client reads it without ever waiting
 * for a caller. No caller blocks on its socket, so an interrupt or a timeout ends only that caller's exchange.
 */
final class Pipeline {
    private static final int MAX_FRAME_CALLS = 4096;
    private static final int MAX_FRAME_BYTES = 1 << 20;
    /** An empty send buffer takes this much without blocking. */
    private static final int MAX_DIRECT_BYTES = 4096;

    private static final double PING_MS = 5000;
    /** These count pings instead of time, because the process may have been paused. */
    private static final int MAX_SILENT_PINGS = 3;

    private static final int MAX_IDLE_PINGS = 12;
    /** The node closes a connection on which it has received nothing for 30 s. */
    private static final double IDLE_PING_MS = 17_500;
    /** A keeper notices a silent renewal, and renewals find what a silent loss stream misses. */
    private static final Set<String> CHECKED_BY_KEEPERS = Set.of("LeaseService/RenewLease", "LeaseService/WatchLease");
    /** A caller's timeout says nothing about the connection after a shorter silence. */
    private static final double SUSPECT_MS = 500;

    private final Endpoint node;
    private final Channel channel;
    private final String token;
    private final Threads threads;
    private final Signal closed = new Signal();

    private final Map<Long, Exchange> open = new HashMap<>();
    private final Set<Exchange> unsent = new LinkedHashSet<>();
    /** The cancellations and the credits of streams that are yet to be sent. */
    private final Deque<String> notes = new ArrayDeque<>();

    private @Nullable Connection connection;
    private @Nullable Future<?> timer;
    private long lastId;
    private long lastFrame;
    /** The node has read all frames up to this one. */
    private long answeredFrame;

    private boolean writing;
    private boolean pingDue;
    private boolean retired;
    private int silentPings;
    private int idlePings;
    /** Since when something has been sent, and nothing received. */
    private double silentSince = Time.ms();

    private double wroteAt = Time.ms();

    Pipeline(Endpoint node, Channel channel, String token, Threads threads) {
        this.node = node;
        this.channel = channel;
        this.token = token;
        this.threads = threads;
    }

    /** Connects in the background. */
    synchronized void start() {
        timer = threads.after(PING_MS, this::tick);
        threads.run(this::run);
    }

    /** Sends a request as soon as possible. It returns false if this pipeline takes no more. */
    boolean send(Exchange exchange) {
        byte[] frame;
        Connection target;
        synchronized (this) {
            if (retired) {
                return false;
            }
            exchange.id = ++lastId;
            open.put(exchange.id, exchange);
            unsent.add(exchange);
            idlePings = 0;
            target = connection;
            // A lone caller saves a thread switch, but only with a write that cannot block.
            if (target == null || writing || answeredFrame < lastFrame || exchange.body.length > MAX_DIRECT_BYTES) {
                flushLater();
                return true;
            }
            writing = true;
            frame = nextFrame();
        }
        write(target, frame);
        synchronized (this) {
            writing = false;
            flushLater();
        }
        return true;
    }

    /** Returns the next reply. If the signal, an interrupt or the time ends the wait, it cancels the exchange. */
    Frames.Reply receive(Exchange exchange, Signal signal, double until) throws Failure {
        Frames.Reply reply = exchange.take(signal, until);
        if (reply != null) {
            return reply;
        }
        boolean sent = cancel(exchange);
        boolean interrupted = Thread.currentThread().isInterrupted();
        if (!signal.aborted() && !interrupted && isSuspect()) {
            channel.disconnect();
        }
        throw Failure.ofNetwork(node.url, new IOException(interrupted ? "interrupted" : "timed out"), sent, signal);
    }

    private synchronized boolean isSuspect() {
        return !retired && Time.ms() - silentSince >= SUSPECT_MS;
    }

    /** Ends an exchange, and reports whether its request may have been sent. */
    synchronized boolean cancel(Exchange exchange) {
        if (open.remove(exchange.id, exchange) && !unsent.remove(exchange)) {
            notes.add(Frames.cancel(exchange.id));
            flushLater();
        }
        closeIfDrained();
        return exchange.frame != 0;
    }

    /** Lets the node send more of a stream. */
    synchronized void credit(Exchange exchange, long cost) {
        if (open.containsKey(exchange.id)) {
            notes.add(Frames.done(exchange.id, cost));
            flushLater();
        }
    }

    /** Takes no more requests, and makes the waits move. Other calls may finish, because the node may only be slow. */
    synchronized void retire() {
        retired = true;
        for (Exchange exchange : List.copyOf(open.values())) {
            if (exchange.request.traffic == Traffic.WAIT) {
                exchange.fail(Failure.resumable("the connection to " + node.url + " is replaced", cancel(exchange)));
            }
        }
        closeIfDrained();
    }

    private void closeIfDrained() {
        if (retired && open.isEmpty()) {
            Threads.cancel(timer);
            closed.abort(Errors.RELEASED);
        }
    }

    /** Closes the connection, and fails all exchanges. */
    private synchronized void end(Function<Exchange, Failure> failure) {
        retired = true;
        open.values().forEach(exchange -> exchange.fail(failure.apply(exchange)));
        open.clear();
        unsent.clear();
        closeIfDrained();
    }

    private void end(IOException cause) {
        end(exchange -> {
            Failure failure = Failure.ofNetwork(node.url, cause, exchange.frame != 0, closed);
            failure.unknown = exchange.frame != 0;
            failure.misconfigured &= exchange.id == 1; // the TLS files may have changed since the handshake began
            return failure;
        });
    }

    private synchronized void tick() {
        boolean expects = silentSince < Time.FOREVER
                || open.values().stream()
                        .anyMatch(each -> !CHECKED_BY_KEEPERS.contains(
                                each.request.method().path()));
        if (expects && ++silentPings > MAX_SILENT_PINGS) {
            end(new IOException("the connection is silent"));
        } else if (open.isEmpty() && ++idlePings > MAX_IDLE_PINGS) {
            retire();
        } else if (!closed.aborted()) {
            timer = threads.after(PING_MS, this::tick);
            pingDue |= expects || Time.ms() - wroteAt > IDLE_PING_MS;
            flushLater();
        }
    }

    private boolean hasOutput() {
        return !closed.aborted() && (pingDue || !unsent.isEmpty() || !notes.isEmpty());
    }

    private void flushLater() {
        Connection target = connection;
        if (target != null && !writing && hasOutput()) {
            threads.run(() -> flush(target));
            writing = true;
        }
    }

    private void flush(Connection target) {
        while (true) {
            byte[] frame;
            synchronized (this) {
                writing = hasOutput();
                if (!writing) {
                    return;
                }
                frame = nextFrame();
            }
            write(target, frame);
        }
    }

    /** Puts the requests that are ready into one frame, so that the node commits them together. */
    private byte[] nextFrame() {
        lastFrame++;
        wroteAt = Time.ms();
        silentSince = Math.min(silentSince, wroteAt);
        if (pingDue) {
            pingDue = false;
            return Frames.encode(List.of(), List.of());
        }
        List<String> due = new ArrayList<>();
        while (!notes.isEmpty() && due.size() < MAX_FRAME_CALLS) {
            due.add(notes.remove());
        }
        List<Exchange> calls = new ArrayList<>();
        Iterator<Exchange> ready = unsent.iterator();
        for (int bytes = 0; ready.hasNext() && calls.size() < MAX_FRAME_CALLS && bytes < MAX_FRAME_BYTES; ) {
            Exchange exchange = ready.next();
            ready.remove();
            exchange.frame = lastFrame;
            exchange.sending.run();
            bytes += exchange.body.length;
            calls.add(exchange);
        }
        return Frames.encode(due, calls);
    }

    private void write(Connection target, byte[] frame) {
        try {
            target.write(frame);
        } catch (IOException e) {
            end(e);
        }
    }

    private void run() {
        try {
            Connection opened = node.connect(closed, true);
            ClassicHttpResponse response = opened.upgrade(node.head("GET", "PipelineService/Pipeline", token));
            if (response.getCode() == 101) {
                read(opened, Connection.content(response));
            } else {
                // Only an error has a body that is certain to end.
                byte[] body = response.getCode() >= 400 ? Connection.body(response) : Frames.EMPTY;
                rejected(Failure.ofResponse(node.url, response.getCode(), body));
            }
        } catch (IOException e) {
            end(e);
        } catch (RuntimeException | Error e) { // its callers must not wait for a thread that has ended
            end(new IOException(e));
        } finally {
            channel.forget(token, this);
        }
    }

    /** Handles the end before any request was sent. Unless the node explains it, the endpoint has no pipelines. */
    private void rejected(Failure why) {
        if (Errors.info(why.error) != null && (why.retryable() || why.error instanceof AuthException)) {
            end(exchange -> why.unsent(false));
        } else {
            channel.fallBack();
            end(exchange -> Failure.unsupported());
        }
    }

    private void read(Connection opened, InputStream in) throws IOException {
        byte[] ended = Frames.decode(Connection.message(in).body()).ended();
        if (ended != null) {
            rejected(Failure.ofResponse(node.url, 200, ended));
            return;
        }
        synchronized (this) {
            connection = opened;
            dispatch(List.of());
            flushLater();
        }
        while (ended == null) {
            Frames.Received received = Frames.decode(Connection.message(in).body());
            dispatch(received.replies());
            ended = received.ended();
        }
        // The reason is about the connection. It does not say that a call without a reply had no effect.
        Failure why = Failure.ofResponse(node.url, 200, ended);
        end(exchange -> {
            String message = node.url + " has ended the connection: " + why.getMessage();
            Failure failure = Failure.resumable(message, exchange.frame != 0);
            failure.failOver = why.failOver;
            return failure;
        });
    }

    private synchronized void dispatch(List<Frames.Reply> replies) {
        silentPings = 0;
        silentSince = Time.FOREVER;
        for (Frames.Reply reply : replies) {
            Exchange exchange = reply.more ? open.get(reply.callId) : open.remove(reply.callId);
            if (exchange != null) {
                answeredFrame = Math.max(answeredFrame, exchange.frame);
                exchange.deliver(reply);
            }
        }
        closeIfDrained();
    }
}
