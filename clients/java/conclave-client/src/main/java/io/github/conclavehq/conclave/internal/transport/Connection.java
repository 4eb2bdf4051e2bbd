package io.github.conclavehq.conclave.internal.transport;

import io.github.conclavehq.conclave.ConclaveException;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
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

/** An HTTP/1.1 connection. Closing it ends any call at once, and so does an interrupt unless it is shared. */
final class Connection {
    /** JSON can take six bytes for one byte of a message, which has at most 4 MiB. */
    static final int MAX_MESSAGE_BYTES = 32 << 20;

    static final int PREFIX_BYTES = 5;

    private static final Http1Config LIMITS = Http1Config.custom()
            .setMaxLineLength(16 << 10)
            .setMaxHeaderCount(200)
            .build();

    /** The listener that closes the connection when a signal aborts. */
    final Consumer<ConclaveException> closer = reason -> close();

    private final Socket socket;
    private final DefaultBHttpClientConnection http = new DefaultBHttpClientConnection(LIMITS);
    private final ByteBuffer probe = ByteBuffer.allocate(1);
    /** When it was last returned to its pool. */
    double idleSince;

    private OutputStream output = OutputStream.nullOutputStream();

    /** A message of a stream or a pipeline. */
    record Framed(int flags, byte[] body) {}

    Connection(boolean shared) throws IOException {
        socket = shared ? new Socket(Proxy.NO_PROXY) : SocketChannel.open().socket();
    }

    void connect(InetSocketAddress address, int timeoutMs, String host, @Nullable SSLContext tls) throws IOException {
        socket.setTcpNoDelay(true);
        socket.connect(address, timeoutMs);
        if (tls == null) {
            http.bind(socket);
            output = socket.getOutputStream();
            return;
        }
        SSLSocket secure = (SSLSocket) tls.getSocketFactory().createSocket(socket, host, address.getPort(), true);
        SSLParameters parameters = secure.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        secure.setSSLParameters(parameters);
        secure.startHandshake();
        http.bind(secure, socket);
        output = secure.getOutputStream();
    }

    /** Sends a request, and reads the head of the response. */
    ClassicHttpResponse post(BasicClassicHttpRequest request, byte[] body) throws IOException {
        request.addHeader("Content-Length", body.length);
        request.setEntity(new ByteArrayEntity(body, null));
        return exchange(request);
    }

    /** Asks for a pipeline. After status 101, the content of the response is all that the node sends. */
    ClassicHttpResponse upgrade(BasicClassicHttpRequest request) throws IOException {
        request.addHeader("Connection", "Upgrade");
        request.addHeader("Upgrade", "conclave-pipeline-json");
        return exchange(request);
    }

    /** Writes to an upgraded connection. */
    void write(byte[] frame) throws IOException {
        output.write(frame);
    }

    private ClassicHttpResponse exchange(BasicClassicHttpRequest request) throws IOException {
        try {
            http.sendRequestHeader(request);
            if (request.getEntity() != null) {
                http.sendRequestEntity(request);
            }
            http.flush();
            ClassicHttpResponse response = http.receiveResponseHeader();
            if (response == null) {
                throw new EOFException("the connection was closed");
            }
            if (response.getCode() == 101) { // a proxy may have added them
                response.removeHeaders("Content-Length");
                response.removeHeaders("Transfer-Encoding");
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

    static Framed message(InputStream content) throws IOException {
        ByteBuffer prefix = ByteBuffer.wrap(read(content, PREFIX_BYTES));
        int flags = prefix.get();
        int length = prefix.getInt();
        if (length < 0 || length > MAX_MESSAGE_BYTES) {
            throw new IOException("a message is too large");
        }
        return new Framed(flags, read(content, length));
    }

    private static byte[] read(InputStream content, int length) throws IOException {
        byte[] bytes = new byte[length];
        if (content.readNBytes(bytes, 0, length) < length) {
            throw new EOFException("the stream was cut");
        }
        return bytes;
    }

    /** Reports whether an idle connection is still open, so that a request on it is not in doubt for nothing. */
    boolean isUsable() {
        SocketChannel channel = socket.getChannel();
        try {
            channel.configureBlocking(false);
            int read = channel.read(probe);
            channel.configureBlocking(true);
            return read == 0;
        } catch (IOException e) {
            return false;
        }
    }

    /** Closes the plain socket, because closing the TLS socket or the response could block. */
    void close() {
        try {
            socket.close();
        } catch (IOException e) {
            // The descriptor is released in any case.
        }
    }
}
