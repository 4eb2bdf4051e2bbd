package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.UnavailableException;
import io.github.conclavehq.conclave.internal.registry.FollowedService;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.WeakHashMap;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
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
    private final Map<String, FollowedService> followed = new ConcurrentHashMap<>();
    private final Map<Wire.Instance, Optional<ServiceInstance>> converted =
            Collections.synchronizedMap(new WeakHashMap<>());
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
            try (FollowedService once = FollowedService.of(client, service)) {
                return select(once);
            }
        }
        FollowedService kept = followed.computeIfAbsent(service, name -> FollowedService.of(client, name));
        try {
            return select(kept);
        } catch (ConclaveException e) {
            if (!(e instanceof UnavailableException)
                    && e.reason() != Reason.INTERRUPTED) { // the next call watches again
                followed.remove(service, kept);
                kept.close();
            }
            throw new IllegalStateException("cannot read the instances of \"" + service + "\" from Conclave", e);
        }
    }

    /** Returns the instances among which the client's own balancer would choose. */
    private List<ServiceInstance> select(FollowedService service) {
        return service
                .await(PATIENCE_SECONDS * 1000.0)
                .best(Time.ms(), instance -> converted(service, instance).isPresent())
                .stream()
                .flatMap(instance -> converted(service, instance).stream())
                .toList();
    }

    private Optional<ServiceInstance> converted(FollowedService service, Wire.Instance instance) {
        return converted.computeIfAbsent(instance, absent -> convert(service, instance));
    }

    private static Optional<ServiceInstance> convert(FollowedService service, Wire.Instance instance) {
        String address = instance.address;
        if (!address.matches("[^/]+:\\d{1,5}")) {
            LOG.warn("ignoring an instance of " + service + ", whose address is not HOST:PORT");
            return Optional.empty();
        }
        Map<String, String> metadata = new HashMap<>(instance.metadata);
        metadata.put("weight", String.valueOf(instance.weight)); // the names that Spring Cloud's balancer reads
        if (!instance.zone.isEmpty()) {
            metadata.put("zone", instance.zone);
        }
        int colon = address.lastIndexOf(':');
        return Optional.of(new DefaultServiceInstance(
                instance.id,
                instance.service,
                address.substring(0, colon),
                Integer.parseInt(address.substring(colon + 1)),
                Boolean.parseBoolean(metadata.get(SECURE)),
                metadata));
    }

    /** Returns a service, if the application has asked for it. */
    @Nullable
    FollowedService followed(@Nullable String service) {
        return service == null ? null : followed.get(service);
    }

    @Override
    public void destroy() {
        followed.values().forEach(FollowedService::close);
    }
}
