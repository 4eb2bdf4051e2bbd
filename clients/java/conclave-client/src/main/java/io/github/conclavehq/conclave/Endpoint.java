package io.github.conclavehq.conclave;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.apache.hc.core5.http.Header;
import org.apache.hc.core5.http.message.BasicClassicHttpRequest;
import org.jspecify.annotations.Nullable;

/** One node of the cluster, with its idle connections. */
final class Endpoint {
    private static final int MAX_IDLE = 64;
    private static final double MAX_IDLE_MS = 30_000;
    /** How long a new connection waits for a name lookup if it has earlier addresses. */
    private static final double LOOKUP_WAIT_MS = 50;
    /** How long a connection to one address may take if the name has another. */
    private static final int ADDRESS_TIMEOUT_MS = 1000;

    final String url;
    /** When a call has left it for the next node. */
    volatile double failedAt = -Time.FOREVER;
    /** When a request for a presence stream has timed out, unless a later one had a response. */
    volatile double silentAt = -Time.FOREVER;

    private final URI uri;
    private final String host;
    private final int port;
    private final @Nullable Supplier<SSLContext> tls;
    private final Threads threads;
    private final Deque<Connection> idle = new ArrayDeque<>();
    private boolean closed;
    private @Nullable CompletableFuture<Void> lookup;
    private volatile List<InetAddress> addresses = List.of();

    /** A response, and the URLs of the leader if that is another node. */
    record Reply<O>(O message, @Nullable String leader) {}

    Endpoint(URI uri, Supplier<SSLContext> tls, Threads threads) {
        this.uri = uri;
        this.url = uri.toString();
        InetSocketAddress address = Objects.requireNonNull(Config.address(uri));
        this.host = address.getHostString();
        this.port = address.getPort();
        this.tls = uri.getScheme().equals("https") ? tls : null;
        this.threads = threads;
    }

    /** Makes one attempt of a unary call. It runs {@code sending} when it has a connection. */
    <O> Reply<O> call(Request<O> request, String token, Signal signal, double timeoutMs, Runnable sending)
            throws Failure {
        byte[] body = Json.encode(request);
        double deadline = Time.ms() + timeoutMs;
        Connection connection = null;
        boolean reusable = false;
        try (Signal attempt = new Signal(signal)) {
            attempt.abortAfter(threads, timeoutMs, Errors::timedOut);
            try {
                connection = reuse(attempt);
                BasicClassicHttpRequest head = head(request, "application/json", token);
                if (timeoutMs < Integer.MAX_VALUE) {
                    head.addHeader("Connect-Timeout-Ms", (long) Math.max(1, deadline - Time.ms()));
                }
                sending.run();
                ClassicHttpResponse response = connection.post(head, body);
                byte[] received = Connection.body(response);
                reusable =
                        attempt.remove(connection.closer) && !"close".equalsIgnoreCase(header(response, "Connection"));
                if (response.getCode() != 200) {
                    throw Failure.ofResponse(url, response.getCode(), received);
                }
                return new Reply<>(Json.decode(request, received), header(response, "Conclave-Leader"));
            } catch (IOException e) {
                if (attempt.aborted() && !signal.aborted()) {
                    disconnect(); // the others may be silent too
                }
                throw Failure.ofNetwork(url, e, connection != null, attempt);
            } finally {
                if (connection != null && !(reusable && keep(connection))) {
                    connection.close();
                }
            }
        }
    }

    BasicClassicHttpRequest head(Request<?> request, String contentType, String token) {
        BasicClassicHttpRequest head = new BasicClassicHttpRequest(
                "POST", null, null, "/conclave.v1." + request.method().path());
        head.addHeader("Host", uri.getRawAuthority());
        head.addHeader("Content-Type", contentType);
        if (!token.isEmpty()) {
            head.addHeader("Authorization", "Bearer " + token);
        }
        return head;
    }

    private static @Nullable String header(ClassicHttpResponse response, String name) {
        Header header = response.getFirstHeader(name);
        return header == null ? null : header.getValue();
    }

    private Connection reuse(Signal signal) throws IOException {
        if (signal.aborted() || Thread.currentThread().isInterrupted()) {
            throw new IOException("the call was canceled");
        }
        for (Connection found = poll(); found != null; found = poll()) {
            if (Time.ms() - found.idleSince < MAX_IDLE_MS && found.isUsable()) {
                signal.listen(found.closer);
                return found;
            }
            found.close();
        }
        return connect(signal);
    }

    /** Opens a connection that closes when the signal aborts. */
    Connection connect(Signal signal) throws IOException {
        List<InetAddress> candidates = resolve(signal);
        SSLContext context = tls == null ? null : tls.get();
        for (int i = 0; ; i++) {
            boolean last = i == candidates.size() - 1;
            Connection connection = new Connection();
            signal.listen(connection.closer);
            try {
                connection.connect(
                        new InetSocketAddress(candidates.get(i), port), last ? 0 : ADDRESS_TIMEOUT_MS, host, context);
                return connection;
            } catch (IOException e) {
                signal.remove(connection.closer);
                connection.close();
                if (last || e instanceof SSLException) {
                    throw e;
                }
            }
        }
    }

    /** Looks up the host on another thread, because a lookup can neither be limited nor interrupted. */
    private List<InetAddress> resolve(Signal signal) throws IOException {
        CompletableFuture<Void> pending;
        synchronized (this) {
            if (lookup == null || lookup.isDone()) {
                lookup = threads.supply(this::lookUp);
            }
            pending = lookup;
        }
        try {
            signal.await(pending, addresses.isEmpty() ? Time.FOREVER : LOOKUP_WAIT_MS);
        } catch (ConclaveException e) {
            throw new IOException(e);
        }
        List<InetAddress> known = new ArrayList<>(addresses);
        if (known.isEmpty()) {
            throw new UnknownHostException("cannot resolve " + host);
        }
        Collections.shuffle(known); // a name can stand for several nodes, and one may be silent
        return known;
    }

    private @Nullable Void lookUp() {
        try {
            addresses = List.of(InetAddress.getAllByName(host));
            return null;
        } catch (UnknownHostException e) {
            throw new UncheckedIOException(e); // the last addresses stay in use
        }
    }

    private synchronized @Nullable Connection poll() {
        return idle.pollLast();
    }

    private synchronized boolean keep(Connection connection) {
        connection.idleSince = Time.ms();
        return !closed && idle.size() < MAX_IDLE && idle.add(connection);
    }

    /** Closes the idle connections. */
    synchronized void disconnect() {
        idle.forEach(Connection::close);
        idle.clear();
    }

    synchronized void close() {
        closed = true;
        disconnect();
    }
}
