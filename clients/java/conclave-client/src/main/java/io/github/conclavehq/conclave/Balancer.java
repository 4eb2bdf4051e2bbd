package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.registry.BalancedRequest;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Time;
import java.io.IOException;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpTimeoutException;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Spreads requests over the instances of a service, by weight. It follows the service from its first use until the
 * client is closed, and keeps its last list during an outage. It is safe for concurrent use.
 */
public final class Balancer {
    private static final double AVOID_MS = 5000;

    private final Registry registry;
    private final Rpc rpc;
    private final String service;
    private final AtomicBoolean following = new AtomicBoolean();
    /** Completes with the first list or error. */
    private final CompletableFuture<@Nullable Void> known = new CompletableFuture<>();
    /** Until when each unreachable instance is avoided. One that has changed may have been restarted. */
    private final Map<Instance, Double> avoided = new ConcurrentHashMap<>();

    private volatile @Nullable List<Instance> usable;
    private volatile @Nullable ConclaveException failure;

    Balancer(Registry registry, Rpc rpc, String service) {
        this.registry = registry;
        this.rpc = rpc;
        this.service = service;
    }

    /**
     * Returns a serving instance, or else one with a warning.
     *
     * @param excluded the IDs of instances to skip
     * @throws UnavailableException if there is none, or the service has never been listed
     */
    public Instance pick(String... excluded) {
        List<String> ids = List.of(excluded);
        return choose(instance -> !ids.contains(instance.id())).orElseThrow(this::noInstance);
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
        for (IOException last = null; ; ) {
            Instance instance = choose(each -> !tried.contains(each.address())).orElse(null);
            if (instance == null && last == null) {
                throw noInstance();
            } else if (instance == null) {
                throw last;
            }
            tried.add(instance.address());
            avoided.replace(instance, Time.ms() + AVOID_MS); // only this request finds out whether it is back
            try {
                HttpResponse<T> response = balanced.send(instance.address());
                avoided.remove(instance);
                return response;
            } catch (IOException e) {
                if (balanced.hasResponse()
                        || (e instanceof HttpTimeoutException && !(e instanceof HttpConnectTimeoutException))) {
                    throw e;
                }
                if (avoided.put(instance, Time.ms() + AVOID_MS) == null) {
                    rpc.log.warn(instance.address() + " of " + this + " is unreachable: " + e);
                }
                if (!balanced.mayBeSent()) {
                    throw e;
                }
                last = e;
            }
        }
    }

    private ConclaveException noInstance() {
        return Errors.of(Reason.UNAVAILABLE, "no instance of " + this + " is serving");
    }

    /** Draws one of the best eligible instances. A reachable one is better than any that is avoided. */
    private Optional<Instance> choose(Predicate<Instance> eligible) {
        List<Instance> all = awaitList();
        double now = Time.ms();
        Instance chosen = null;
        int best = 0;
        long total = 0;
        for (Instance instance : all) {
            boolean reachable = avoided.isEmpty() || avoided.getOrDefault(instance, now) <= now;
            int rank = (reachable ? 3 : 1) + (instance.status() == Instance.Status.SERVING ? 1 : 0);
            if (rank >= best && eligible.test(instance)) {
                total = instance.weight() + (rank == best ? total : 0);
                best = rank;
                chosen = ThreadLocalRandom.current().nextLong(total) < instance.weight() ? instance : chosen;
            }
        }
        return Optional.ofNullable(chosen);
    }

    private List<Instance> awaitList() {
        if (usable == null) {
            if (!following.getAndSet(true)) {
                rpc.threads.run(this::follow);
            }
            rpc.closing.await(known, rpc.config.timeoutMs());
        }
        rpc.closing.check();
        List<Instance> all = usable;
        ConclaveException error = failure;
        if (all == null) {
            throw Errors.about(
                    error != null ? error : Errors.of(Reason.UNAVAILABLE, "no node has listed it in time"), this);
        }
        return all;
    }

    private void follow() {
        for (Backoff backoff = new Backoff(); !rpc.closing.aborted(); rpc.closing.pause(backoff.next(0))) {
            try (Watch<List<Instance>> watch = registry.watch(service)) {
                for (List<Instance> all : watch) {
                    usable = all.stream().filter(Balancer::isUsable).toList();
                    avoided.keySet().retainAll(all);
                    known.complete(null);
                    backoff.reset();
                }
            } catch (ConclaveException e) {
                failure = e;
                known.complete(null);
                rpc.log.retry(
                        backoff.failures() == 0, "the list of " + this + " is stale, retrying: " + e.getMessage());
            }
        }
    }

    private static boolean isUsable(Instance instance) {
        return instance.weight() > 0
                && (instance.status() == Instance.Status.SERVING || instance.status() == Instance.Status.WARNING);
    }

    @Override
    public String toString() {
        return "service \"" + service + "\"";
    }
}
