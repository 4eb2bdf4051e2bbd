package io.github.conclavehq.conclave.internal.transport;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Json;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Traffic;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.apache.hc.core5.http.Header;
import org.apache.hc.core5.http.message.BasicClassicHttpRequest;
import org.jspecify.annotations.Nullable;

/** One node of the cluster, with its connections. */
public final class Endpoint {
    /** How long a new connection waits for a name lookup if it has earlier addresses. */
    private static final double LOOKUP_WAIT_MS = 50;
    /** How long a connection to one address may take if the name has another. */
    private static final int ADDRESS_TIMEOUT_MS = 1000;

    private static final Pattern AUTHORITY = Pattern.compile("([\\w.-]+|\\[.+])(?::(\\d{1,5})?)?");

    public final String url;
    final Channel calls;
    public final Channel renewals;
    /** When a call has left it for the next node. */
    volatile double failedAt = -Time.FOREVER;
    /** When a request for a presence stream has timed out, unless a later one had a response. */
    public volatile double silentAt = -Time.FOREVER;

    final AtomicReference<Double> disconnectedAt = new AtomicReference<>(-Time.FOREVER);

    private final URI uri;
    private final String host;
    private final int port;
    private final @Nullable Supplier<SSLContext> tls;
    private final Threads threads;
    private final AtomicReference<Double> renewalsDisconnectedAt = new AtomicReference<>(-Time.FOREVER);
    private @Nullable CompletableFuture<Void> lookup;
    private volatile List<InetAddress> addresses = List.of();

    /** A response, and the URLs of the leader if that is another node. */
    public record Reply<O>(O message, @Nullable String leader) {}

    public Endpoint(URI uri, Supplier<SSLContext> tls, Threads threads) {
        this.uri = uri;
        this.url = uri.toString();
        InetSocketAddress address = Objects.requireNonNull(address(uri));
        this.host = address.getHostString();
        this.port = address.getPort();
        this.tls = uri.getScheme().equals("https") ? tls : null;
        this.threads = threads;
        calls = new Channel(this, threads);
        renewals = new Channel(this, threads);
    }

    /** Makes one attempt of a unary call. It runs {@code sending} just before the request is sent. */
    public <O> Reply<O> call(Request<O> request, String token, Signal signal, double timeoutMs, Runnable sending)
            throws Failure {
        Exchange exchange = new Exchange(request, Json.encode(request), Time.ms() + timeoutMs, sending);
        if (signal.aborted() || Thread.currentThread().isInterrupted()) {
            throw Failure.ofNetwork(url, new IOException("the call was canceled"), false, signal);
        }
        Pipeline pipeline = channel(request).send(token, exchange);
        if (pipeline != null) {
            try {
                Frames.Reply reply = pipeline.receive(exchange, signal, exchange.deadline);
                if (reply.error != null) {
                    throw Failure.ofResponse(url, 200, reply.error);
                }
                return new Reply<>(Json.decode(request, reply.response), reply.leader);
            } catch (IOException e) {
                throw Failure.ofNetwork(url, e, true, signal);
            } catch (Failure failure) {
                if (!failure.unsupported) {
                    throw failure;
                }
            }
        }
        return post(request, exchange.body, token, signal, exchange.deadline, sending);
    }

    /** Sends a login. It needs no pipeline, which would have to be replaced by one with the token. */
    public Wire.LoginResponse logIn(Wire.LoginRequest request, Signal signal, double timeoutMs) throws Failure {
        request.traffic = Traffic.RENEWAL;
        return post(request, Json.encode(request), "", signal, Time.ms() + timeoutMs, () -> {})
                .message();
    }

    private Channel channel(Request<?> request) {
        return request.traffic == Traffic.RENEWAL ? renewals : calls;
    }

    /** Makes an attempt over plain HTTP. */
    private <O> Reply<O> post(
            Request<O> request, byte[] body, String token, Signal signal, double callDeadline, Runnable sending)
            throws Failure {
        boolean waits = request.traffic == Traffic.WAIT;
        double deadline = waits ? Math.min(callDeadline, Time.ms() + PlainWaits.RESEND_MS) : callDeadline;
        Channel channel = channel(request);
        Connection connection = null;
        boolean reusable = false;
        boolean queued = false;
        boolean sent = false;
        double began = Time.ms();
        Signal attempt = new Signal(signal);
        try (attempt) {
            attempt.abortAfter(threads, deadline - Time.ms(), Errors::timedOut);
            if (waits) {
                PlainWaits.enter(request);
            } else { // in a long queue, each request would otherwise connect just before its timeout
                channel.gate.enter(attempt, (deadline - began) * 3 / 4);
            }
            queued = Time.ms() - began > (deadline - began) / 4;
            connection = reuse(channel, attempt);
            BasicClassicHttpRequest head = head("POST", request.method().path(), token);
            head.addHeader("Content-Type", "application/json");
            if (deadline - Time.ms() < Integer.MAX_VALUE) {
                head.addHeader("Connect-Timeout-Ms", (long) Math.max(1, deadline - Time.ms()));
            }
            if (attempt.aborted()) {
                throw new IOException("the call was canceled");
            }
            sending.run();
            sent = true;
            ClassicHttpResponse response = connection.post(head, body);
            byte[] received = Connection.body(response);
            reusable = attempt.remove(connection.closer) && !"close".equalsIgnoreCase(header(response, "Connection"));
            if (response.getCode() != 200) {
                Failure failure = Failure.ofResponse(url, response.getCode(), received);
                failure.queued = queued;
                boolean resend = deadline < callDeadline && failure.reportedTimeout;
                throw resend ? Failure.resumable("the wait continues", true) : failure;
            }
            return new Reply<>(Json.decode(request, received), header(response, "Conclave-Leader"));
        } catch (IOException e) {
            Failure failure = Failure.ofNetwork(url, e, sent, attempt);
            if (attempt.aborted() && !signal.aborted()) {
                failure.queued = queued;
                failure.failOver &= !queued; // the node has had too little of the time
                if (failure.failOver) {
                    channel.disconnect(); // the others may be silent too
                }
            }
            throw failure;
        } finally {
            if (connection != null && !(reusable && channel.keep(connection))) {
                connection.close();
            }
            attempt.abort(Errors.RELEASED); // leaves the gate
        }
    }

    BasicClassicHttpRequest head(String verb, String path, String token) {
        BasicClassicHttpRequest head = new BasicClassicHttpRequest(verb, null, null, "/conclave.v1." + path);
        head.addHeader("Host", uri.getRawAuthority());
        if (!token.isEmpty()) {
            head.addHeader("Authorization", "Bearer " + token);
        }
        return head;
    }

    private static @Nullable String header(ClassicHttpResponse response, String name) {
        Header header = response.getFirstHeader(name);
        return header == null ? null : header.getValue();
    }

    private Connection reuse(Channel channel, Signal signal) throws IOException {
        if (signal.aborted() || Thread.currentThread().isInterrupted()) {
            throw new IOException("the call was canceled");
        }
        Connection found = channel.reuse();
        if (found == null) {
            return connect(signal, false);
        }
        signal.listen(found.closer);
        return found;
    }

    /** Opens a connection that closes when the signal aborts. */
    Connection connect(Signal signal, boolean shared) throws IOException {
        List<InetAddress> candidates = resolve(signal);
        SSLContext context = tls == null ? null : tls.get();
        for (int i = 0; ; i++) {
            boolean last = i == candidates.size() - 1;
            Connection connection = new Connection(shared);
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

    /** Makes later requests use new connections. */
    void disconnect() {
        renewals.disconnect();
        calls.disconnect();
    }

    /** Makes later renewals use new connections, unless that has been done since a silence {@code began}. */
    public void disconnectRenewals(double began) {
        if (isFirstSince(renewalsDisconnectedAt, began)) {
            renewals.disconnect();
        }
    }

    /** Records the time of an event, unless one has happened since {@code began}. */
    static boolean isFirstSince(AtomicReference<Double> lastAt, double began) {
        return lastAt.getAndUpdate(last -> last < began ? Time.ms() : last) < began;
    }

    public void close() {
        renewals.close();
        calls.close();
    }

    /** Returns null for an invalid host or port. {@link URI#getHost} rejects names such as shop_conclave. */
    public static @Nullable InetSocketAddress address(URI uri) {
        Matcher parts = AUTHORITY.matcher(Objects.requireNonNullElse(uri.getRawAuthority(), ""));
        if (!parts.matches()) {
            return null;
        }
        int standard = "https".equals(uri.getScheme()) ? 443 : 80;
        int port = parts.group(2) == null ? standard : Integer.parseInt(parts.group(2));
        return port > 65_535
                ? null
                : InetSocketAddress.createUnresolved(parts.group(1).replaceAll("[\\[\\]]", ""), port);
    }
}
