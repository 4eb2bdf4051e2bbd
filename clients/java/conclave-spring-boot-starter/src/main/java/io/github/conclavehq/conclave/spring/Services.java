package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.Instance;
import io.github.conclavehq.conclave.UnavailableException;
import io.github.conclavehq.conclave.Watch;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.cloud.client.DefaultServiceInstance;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;

/** Follows each service that the application has asked for, and keeps its last instances during an outage. */
final class Services implements DiscoveryClient, DisposableBean {
    static final String SECURE = "secure";

    private static final Log LOG = LogFactory.getLog(Services.class);
    private static final int MAX_SERVICES = 1000;
    private static final int PATIENCE_SECONDS = 5;

    private final Conclave client;
    private final Map<String, Followed> followed = new ConcurrentHashMap<>();
    private volatile List<String> names = List.of();

    Services(Conclave client) {
        this.client = client;
    }

    @Override
    public String description() {
        return "Conclave";
    }

    /** An outage must not keep other discovery clients from being asked. */
    @Override
    public int getOrder() {
        return LOWEST_PRECEDENCE;
    }

    /** Nor may it fail the application's health check. */
    @Override
    public void probe() {}

    @Override
    public List<String> getServices() {
        try {
            names = client.withTimeout(Duration.ofSeconds(PATIENCE_SECONDS))
                    .registry()
                    .services();
        } catch (UnavailableException e) { // a gateway asks when it starts
            LOG.warn("cannot list the services, so the last known ones apply: " + e.getMessage());
        }
        return names;
    }

    @Override
    public List<ServiceInstance> getInstances(String service) {
        if (followed.size() >= MAX_SERVICES && !followed.containsKey(service)) { // a gateway may pass on any name
            return select(client.registry().instances(service));
        }
        try {
            return followed.computeIfAbsent(service, Followed::new).instances.get(PATIENCE_SECONDS, TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted while waiting for the instances of \"" + service + "\"", e);
        } catch (ExecutionException | TimeoutException e) {
            throw new IllegalStateException("cannot read the instances of \"" + service + "\" from Conclave", e);
        }
    }

    /** Returns the instances that are serving, or else those with a warning. */
    private static List<ServiceInstance> select(List<Instance> all) {
        List<Instance> weighted =
                all.stream().filter(instance -> instance.weight() > 0).toList();
        boolean anyServes = weighted.stream().anyMatch(instance -> instance.status() == Instance.Status.SERVING);
        Instance.Status wanted = anyServes ? Instance.Status.SERVING : Instance.Status.WARNING;
        return weighted.stream()
                .filter(instance -> instance.status() == wanted)
                .flatMap(instance -> convert(instance).stream())
                .toList();
    }

    private static Optional<ServiceInstance> convert(Instance instance) {
        String address = instance.address();
        if (!address.matches("[^/]+:\\d{1,5}")) {
            LOG.warn("ignoring an instance of \"" + instance.service() + "\", whose address is not HOST:PORT");
            return Optional.empty();
        }
        Map<String, String> metadata = new HashMap<>(instance.metadata());
        metadata.put("weight", String.valueOf(instance.weight())); // the names that Spring Cloud's balancer reads
        if (!instance.zone().isEmpty()) {
            metadata.put("zone", instance.zone());
        }
        int colon = address.lastIndexOf(':');
        return Optional.of(new DefaultServiceInstance(
                instance.id(),
                instance.service(),
                address.substring(0, colon),
                Integer.parseInt(address.substring(colon + 1)),
                Boolean.parseBoolean(metadata.get(SECURE)),
                metadata));
    }

    @Override
    public void destroy() {
        followed.values().forEach(each -> each.watch.close());
    }

    private final class Followed {
        final Watch<List<Instance>> watch;
        volatile CompletableFuture<List<ServiceInstance>> instances = new CompletableFuture<>();

        Followed(String service) {
            watch = client.registry().watch(service);
            Thread thread = new Thread(() -> follow(service), "conclave instances of " + service);
            thread.setDaemon(true);
            thread.start();
        }

        private void follow(String service) {
            try (watch) {
                for (List<Instance> all : watch) {
                    List<ServiceInstance> selected = select(all);
                    instances.complete(selected);
                    instances = CompletableFuture.completedFuture(selected);
                }
            } catch (RuntimeException e) { // the next call watches again
                LOG.error("cannot follow the instances of \"" + service + "\": " + e.getMessage());
                instances.completeExceptionally(e);
            } finally {
                followed.remove(service, this);
            }
        }
    }
}
