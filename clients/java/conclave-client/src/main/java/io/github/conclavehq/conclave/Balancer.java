package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.registry.BalancedRequest;
import io.github.conclavehq.conclave.internal.registry.FollowedService;
import io.github.conclavehq.conclave.internal.registry.InstancePool;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.io.IOException;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpTimeoutException;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Spreads requests over the instances of a service, by weight. It follows the service from its first use until the
 * client is closed, and keeps its last list during an outage. While no instance is usable, it keeps using those whose
 * sessions only expired. It is safe for concurrent use.
 */
public final class Balancer {
    private final Rpc rpc;
    private final Map<Key, Balancer> all;
    private final Key key;
    private final FollowedService followed;

    /** Identifies a balancer among those of its client. */
    record Key(String service, String zone, Map<String, String> where) {}

    private Balancer(Rpc rpc, Map<Key, Balancer> all, Key key) {
        this.rpc = rpc;
        this.all = all;
        this.key = key;
        followed = follow(rpc, key);
    }

    static Balancer of(Rpc rpc, Map<Key, Balancer> all, Key key) {
        return all.computeIfAbsent(key, absent -> new Balancer(rpc, all, key));
    }

    static FollowedService follow(Rpc rpc, Key key) {
        Runnable report = () -> Observed.start(rpc, ClientObserver.Type.SERVICE_LOST, key.service(), "")
                .end(ClientObserver.Outcome.LOST, noInstance(key));
        return new FollowedService(rpc, key.service(), key.zone(), key.where(), () -> rpc.log.offer(report));
    }

    /** Returns the balancer that sends all requests to a zone, while one of its instances is usable and responds. */
    public Balancer zone(String zone) {
        return of(rpc, all, new Key(key.service(), Objects.requireNonNull(zone), key.where()));
    }

    /** Returns the balancer that uses only the instances whose metadata has these entries. */
    public Balancer where(Map<String, String> metadata) {
        return of(rpc, all, new Key(key.service(), key.zone(), Map.copyOf(metadata)));
    }

    /**
     * Returns a serving instance, or else one with a warning.
     *
     * @param excluded the IDs of instances to skip
     * @throws UnavailableException if there is none, or the service has never been listed
     */
    public Instance pick(String... excluded) {
        List<String> ids = List.of(excluded);
        Wire.Instance instance = choose(each -> !ids.contains(each.id));
        if (instance == null) {
            throw noInstance(key);
        }
        return Instance.of(instance);
    }

    /**
     * Sends a request over HTTP/1.1, with an instance in place of its URL's host, and follows no redirect. It moves to
     * the next instance after 1 s without a connection. A request that may have arrived is sent again at most twice,
     * and only if it is a GET, HEAD, OPTIONS or TRACE, or has an Idempotency-Key.
     *
     * @throws IOException if the last attempt has failed
     * @throws UnavailableException if no instance is serving
     */
    public <T> HttpResponse<T> send(HttpRequest request, HttpResponse.BodyHandler<T> handler)
            throws IOException, InterruptedException {
        BalancedRequest<T> balanced = new BalancedRequest<>(request, handler);
        Set<String> tried = new HashSet<>();
        InstancePool pool = followed.pool();
        for (IOException last = null; ; ) {
            Wire.Instance instance = choose(each -> !tried.contains(each.address));
            if (instance == null && last == null) {
                throw noInstance(key);
            } else if (instance == null) {
                throw last;
            }
            String address = instance.address;
            double began = Time.ms();
            tried.add(address);
            pool.sent(address, began);
            try {
                return balanced.send(address, () -> pool.responded(address, Time.ms() - began));
            } catch (IOException e) {
                if (balanced.hasResponse()
                        || (e instanceof HttpTimeoutException && !(e instanceof HttpConnectTimeoutException))) {
                    throw e;
                }
                followed.failed(address, e);
                if (!balanced.mayBeSent()) {
                    throw e;
                }
                last = e;
            } catch (RuntimeException e) {
                pool.withdraw(address);
                throw e;
            }
        }
    }

    private static ConclaveException noInstance(Key key) {
        return Errors.of(Reason.UNAVAILABLE, "no instance of service \"" + key.service() + "\" is serving");
    }

    private Wire.@Nullable Instance choose(Predicate<Wire.Instance> eligible) {
        return followed.await(rpc.config.timeoutMs()).choose(Time.ms(), eligible);
    }

    @Override
    public String toString() {
        return followed.toString();
    }
}
