package io.github.conclavehq.conclave;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.apache.hc.core5.http.HttpException;
import org.apache.hc.core5.http.config.Http1Config;
import org.apache.hc.core5.http.impl.io.DefaultBHttpClientConnection;
import org.apache.hc.core5.http.io.entity.ByteArrayEntity;
import org.apache.hc.core5.http.message.BasicClassicHttpRequest;
import org.jspecify.annotations.Nullable;

/** An HTTP/1.1 connection. Closing it, or an interrupt of the thread that uses it, ends any call at once. */
final class Connection {
    /** JSON can take six bytes for one byte of a message, which has at most 4 MiB. */
    static final int MAX_MESSAGE_BYTES = 32 << 20;

    private static final Http1Config LIMITS = Http1Config.custom()
            .setMaxLineLength(16 << 10)
            .setMaxHeaderCount(200)
            .build();

    /** The listener that closes the connection when a signal aborts. */
    final Consumer<ConclaveException> closer = reason -> close();

    private final SocketChannel channel;
    private final DefaultBHttpClientConnection http = new DefaultBHttpClientConnection(LIMITS);
    private final ByteBuffer probe = ByteBuffer.allocate(1);
    /** When it was last returned to its pool. */
    double idleSince;

    Connection() throws IOException {
        channel = SocketChannel.open();
    }

    void connect(InetSocketAddress address, int timeoutMs, String host, @Nullable SSLContext tls) throws IOException {
        channel.setOption(StandardSocketOptions.TCP_NODELAY, true);
        Socket socket = channel.socket();
        socket.connect(address, timeoutMs);
        if (tls == null) {
            http.bind(socket);
            return;
        }
        SSLSocket secure = (SSLSocket) tls.getSocketFactory().createSocket(socket, host, address.getPort(), true);
        SSLParameters parameters = secure.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        secure.setSSLParameters(parameters);
        secure.startHandshake();
        http.bind(secure, socket);
    }

    /** Sends a request, and reads the head of the response. */
    ClassicHttpResponse post(BasicClassicHttpRequest request, byte[] body) throws IOException {
        request.addHeader("Content-Length", body.length);
        request.setEntity(new ByteArrayEntity(body, null));
        try {
            http.sendRequestHeader(request);
            http.sendRequestEntity(request);
            http.flush();
            ClassicHttpResponse response = http.receiveResponseHeader();
            if (response == null) {
                throw new EOFException("the connection was closed");
            }
            http.receiveResponseEntity(response);
            return response;
        } catch (HttpException e) {
            throw new IOException("the response is not valid HTTP", e);
        }
    }

    static InputStream content(ClassicHttpResponse response) throws IOException {
        return response.getEntity() == null
                ? InputStream.nullInputStream()
                : response.getEntity().getContent();
    }

    static byte[] body(ClassicHttpResponse response) throws IOException {
        long declared = response.getEntity() == null ? 0 : response.getEntity().getContentLength();
        int limit = declared < 0 || declared > MAX_MESSAGE_BYTES ? MAX_MESSAGE_BYTES + 1 : (int) declared;
        byte[] body = content(response).readNBytes(limit);
        if (body.length > MAX_MESSAGE_BYTES) {
            throw new IOException("the response is too large");
        }
        return body;
    }

    /** Reports whether an idle connection is still open, so that a request on it is not in doubt for nothing. */
    boolean isUsable() {
        try {
            channel.configureBlocking(false);
            int read = channel.read(probe);
            channel.configureBlocking(true);
            return read == 0;
        } catch (IOException e) {
            return false;
        }
    }

    /** Closes the channel, because closing the TLS socket or the response could block. */
    void close() {
        try {
            channel.close();
        } catch (IOException e) {
            // The descriptor is released in any case.
        }
    }
}
