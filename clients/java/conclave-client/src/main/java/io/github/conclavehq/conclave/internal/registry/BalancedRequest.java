package io.github.conclavehq.conclave.internal.registry;

import io.github.conclavehq.conclave.internal.util.Args;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.net.http.HttpClient;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletionException;
import java.util.concurrent.Flow;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.SSLHandshakeException;

/** One request of a balancer across its instances. It counts how often the request may have arrived. */
public final class BalancedRequest<T> {
    private static final HttpClient HTTP = HttpClient.newBuilder()
            .version(HttpClient.Version.HTTP_1_1)
            .proxy(HttpClient.Builder.NO_PROXY)
            .connectTimeout(Duration.ofSeconds(1))
            .build();
    private static final Pattern UNDERSCORED = Pattern.compile("((?=.*_)[\\w.-]+)(:\\d+|)");

    private final HttpRequest request;
    private final HttpResponse.BodyHandler<T> handler;
    /** Keeps a request that crashes its server from crashing all of them. */
    private final int maxArrivals;

    private final AtomicInteger arrivals = new AtomicInteger();
    private volatile boolean responded;

    public BalancedRequest(HttpRequest request, HttpResponse.BodyHandler<T> handler) {
        this.request = request;
        this.handler = Objects.requireNonNull(handler);
        boolean idempotent = request.method().matches("GET|HEAD|OPTIONS|TRACE")
                || request.headers().firstValue("Idempotency-Key").isPresent()
                || request.headers().firstValue("X-Idempotency-Key").isPresent();
        maxArrivals = idempotent ? 3 : 1;
    }

    public boolean mayBeSent() {
        return arrivals.get() < maxArrivals;
    }

    /** After that, a failure may be the handler's own. */
    public boolean hasResponse() {
        return responded;
    }

    /** Makes one attempt. {@code onResponse} runs when the head of a response has arrived. */
    public HttpResponse<T> send(String address, Runnable onResponse) throws IOException, InterruptedException {
        HttpRequest.BodyPublisher body = request.bodyPublisher().orElseGet(HttpRequest.BodyPublishers::noBody);
        HttpRequest.Builder copy = HttpRequest.newBuilder(request, (name, value) -> true)
                .uri(at(request.uri(), address, InetAddress::getByName));
        boolean counts = request.method().matches("GET|HEAD");
        int before = arrivals.get();
        try {
            return HTTP.send(
                    copy.method(request.method(), counts ? new Counting(body) : body)
                            .version(HttpClient.Version.HTTP_1_1)
                            .build(),
                    head -> {
                        responded = true;
                        onResponse.run();
                        return handler.apply(head);
                    });
        } catch (IOException e) {
            if (!(e instanceof ConnectException
                    || e instanceof HttpConnectTimeoutException
                    || e instanceof SSLHandshakeException)) {
                arrivals.compareAndSet(before, before + 1);
            }
            throw e;
        }
    }

    /** Resolves a host name. */
    interface Resolver {
        InetAddress resolve(String host) throws UnknownHostException;
    }

    /** Puts an address into a URL. The JDK's client rejects a host name with an underscore, so that is resolved here. */
    static URI at(URI url, String address, Resolver resolver) throws ConnectException {
        try {
            String authority = address;
            Matcher name = UNDERSCORED.matcher(address);
            if (name.matches()) {
                Args.require(
                        url.getScheme().equalsIgnoreCase("http"),
                        "Java's HTTPS client rejects a host name with an underscore");
                String ip = resolver.resolve(name.group(1)).getHostAddress();
                authority = (ip.contains(":") ? "[" + ip + "]" : ip) + name.group(2);
            }
            String query = url.getRawQuery() == null ? "" : "?" + url.getRawQuery();
            URI target = URI.create(url.getScheme() + "://" + authority + url.getRawPath() + query);
            Args.require(target.getHost() != null && address.matches("[^/?#@]+"), "it is not HOST:PORT");
            return target;
        } catch (IllegalArgumentException | UnknownHostException e) {
            throw new ConnectException("cannot use the address " + address + ": " + e.getMessage());
        }
    }

    /** The JDK resends a GET or a HEAD by itself if its connection closes. It asks for the length before each send. */
    private final class Counting implements HttpRequest.BodyPublisher {
        private final HttpRequest.BodyPublisher body;

        Counting(HttpRequest.BodyPublisher body) {
            this.body = body;
        }

        @Override
        public long contentLength() {
            if (arrivals.getAndIncrement() >= maxArrivals) {
                throw new CompletionException(new IOException("the connection was closed without a response"));
            }
            return body.contentLength();
        }

        @Override
        public void subscribe(Flow.Subscriber<? super ByteBuffer> subscriber) {
            body.subscribe(subscriber);
        }
    }
}
