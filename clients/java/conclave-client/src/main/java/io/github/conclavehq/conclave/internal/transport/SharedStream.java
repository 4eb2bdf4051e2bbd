package io.github.conclavehq.conclave.internal.transport;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Json;
import io.github.conclavehq.conclave.internal.wire.Request;
import java.io.IOException;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** One request for a stream, in a node's pipeline or else over plain HTTP. It ends when its signal aborts. */
public final class SharedStream<O> implements AutoCloseable {
    /** How much the application may have read before the node is told. It stops at four times as much. */
    private static final long CREDIT_BYTES = 64 << 10;

    public final Signal signal;
    private final Endpoint node;
    private final Threads threads;
    private final Request<O> request;
    private @Nullable Piped piped;
    private @Nullable ServerStream<O> plain;
    private long consumed;

    private record Piped(Pipeline pipeline, Exchange exchange) {}

    public SharedStream(Endpoint node, Threads threads, Request<O> request, Signal... parents) {
        this.node = node;
        this.threads = threads;
        this.request = request;
        signal = new Signal(parents);
        signal.listen(reason -> signal.close());
    }

    /** Sends the request, and returns the first message. It can be called again if the token was rejected. */
    public O open(String token, double timeoutMs) throws Failure {
        if (plain != null) {
            plain.close();
            plain = null;
        }
        Exchange exchange = new Exchange(request, Json.encode(request), Time.FOREVER, () -> {});
        Pipeline pipeline = node.calls.send(token, exchange);
        if (pipeline != null) {
            piped = new Piped(pipeline, exchange);
            signal.listen(reason -> pipeline.cancel(exchange));
            try {
                return next(timeoutMs);
            } catch (Failure failure) {
                if (!failure.unsupported) {
                    throw failure;
                }
            }
        }
        PlainWaits.enter(request);
        signal.listen(reason -> PlainWaits.leave(request));
        ServerStream<O> own = new ServerStream<>(node, request, signal);
        plain = own;
        own.signal.abortAfter(threads, timeoutMs, Errors::timedOut);
        O first = own.open(token, () -> true);
        own.signal.abortAfter(threads, Time.FOREVER, Errors::timedOut);
        return first;
    }

    /** Returns the next message. Any end of the stream is a failure. */
    public O next(double timeoutMs) throws Failure {
        if (plain != null) {
            plain.signal.abortAfter(threads, timeoutMs, Errors::timedOut);
            O message = plain.next();
            plain.signal.abortAfter(threads, Time.FOREVER, Errors::timedOut);
            return message;
        }
        Pipeline pipeline = Objects.requireNonNull(piped).pipeline();
        Frames.Reply reply = pipeline.receive(piped.exchange(), signal, Time.ms() + timeoutMs);
        if (!reply.more) {
            throw Failure.ofResponse(node.url, 200, reply.error != null ? reply.error : Frames.EMPTY);
        }
        consumed += reply.cost;
        if (consumed >= CREDIT_BYTES) {
            pipeline.credit(piped.exchange(), consumed);
            consumed = 0;
        }
        try {
            return Json.decode(request, reply.response);
        } catch (IOException e) {
            throw Failure.ofNetwork(node.url, e, true, signal);
        }
    }

    @Override
    public void close() {
        signal.abort(Errors.RELEASED);
    }
}
