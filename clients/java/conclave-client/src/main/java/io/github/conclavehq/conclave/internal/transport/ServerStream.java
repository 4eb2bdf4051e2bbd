package io.github.conclavehq.conclave.internal.transport;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.wire.Json;
import io.github.conclavehq.conclave.internal.wire.Request;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.function.BooleanSupplier;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.apache.hc.core5.http.message.BasicClassicHttpRequest;
import org.jspecify.annotations.Nullable;

/** One request for a stream, on a connection of its own. It ends when its signal aborts. */
public final class ServerStream<O> implements AutoCloseable {
    private static final int LAST = 2;

    public final Endpoint node;
    public final Signal signal;
    private final Request<O> request;
    private @Nullable Connection connection;
    private InputStream content = InputStream.nullInputStream();

    public ServerStream(Endpoint node, Request<O> request, Signal... parents) {
        this.node = node;
        this.request = request;
        signal = new Signal(parents);
        signal.listen(reason -> signal.close());
    }

    /** Reports whether the request may have been sent. */
    public boolean sent() {
        return connection != null;
    }

    /** Connects, and returns the first message. It sends nothing unless the request is still wanted. */
    public O open(String token, BooleanSupplier wanted) throws Failure {
        byte[] json = Json.encode(request);
        byte[] body = ByteBuffer.allocate(Connection.PREFIX_BYTES + json.length)
                .put((byte) 0)
                .putInt(json.length)
                .put(json)
                .array();
        try {
            if (connection != null) { // the node has rejected an earlier token
                connection.close();
                connection = null;
            }
            Connection opened = node.connect(signal, false);
            BasicClassicHttpRequest head = node.head("POST", request.method().path(), token);
            head.addHeader("Content-Type", "application/connect+json");
            head.addHeader("Connection", "close"); // or a proxy may delay the close of a stream that it has cut
            if (!wanted.getAsBoolean()) {
                opened.close();
                throw Failure.unavailable("the attempt was postponed");
            }
            connection = opened;
            ClassicHttpResponse response = opened.post(head, body);
            if (response.getCode() != 200) {
                throw Failure.ofResponse(node.url, response.getCode(), Connection.body(response));
            }
            content = Connection.content(response);
        } catch (IOException e) {
            throw Failure.ofNetwork(node.url, e, sent(), signal);
        }
        return next();
    }

    /** Returns the next message. Any end of the stream is a failure. */
    public O next() throws Failure {
        try {
            Connection.Framed message = Connection.message(content);
            if ((message.flags() & LAST) != 0) {
                throw Failure.ofResponse(node.url, 200, message.body());
            }
            return Json.decode(request, message.body());
        } catch (IOException e) {
            throw Failure.ofNetwork(node.url, e, true, signal);
        }
    }

    @Override
    public void close() {
        signal.abort(Errors.RELEASED);
    }
}
