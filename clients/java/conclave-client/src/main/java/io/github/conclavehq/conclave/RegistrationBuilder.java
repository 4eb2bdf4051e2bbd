package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.call.RequestIds;
import io.github.conclavehq.conclave.internal.registry.HealthMonitor;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Args;
import java.time.Duration;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** The settings of an instance. */
public final class RegistrationBuilder {
    private final Leases leases;
    private final Caller caller;
    private final String service;
    private final String address;
    private final Map<String, String> metadata = new HashMap<>();
    private @Nullable String id;
    private Instance.Status status = Instance.Status.SERVING;
    private int weight = 1;
    private String zone = "";
    private long ttlMs;
    private @Nullable HealthCheck check;
    private long everyMs;

    RegistrationBuilder(Leases leases, Caller caller, String service, String address) {
        this.leases = leases;
        this.caller = caller;
        this.service = service;
        this.address = address;
    }

    /** Sets the ID, which is unique within the service. Default: the host name with a random suffix. */
    public RegistrationBuilder id(String unique) {
        id = Args.name("the ID", unique);
        return this;
    }

    /** Sets the first status. Default: serving, or starting until a health check passes. */
    public RegistrationBuilder status(Instance.Status first) {
        status = Objects.requireNonNull(first);
        return this;
    }

    /** Sets the relative share of the requests. Default: 1. */
    public RegistrationBuilder weight(int share) {
        Args.require(share >= 0, "the weight must not be negative");
        weight = share;
        return this;
    }

    /** Sets the zone. */
    public RegistrationBuilder zone(String name) {
        zone = Objects.requireNonNull(name);
        return this;
    }

    /** Adds metadata. */
    public RegistrationBuilder metadata(Map<String, String> entries) {
        metadata.putAll(Map.copyOf(entries));
        return this;
    }

    /** Sets how long the instance outlasts a process that has crashed. Default: the client's TTL. */
    public RegistrationBuilder ttl(Duration ttl) {
        ttlMs = Lease.Settings.ttl(ttl);
        return this;
    }

    /**
     * Runs a health check at an interval, which is also its timeout. The instance is down after two consecutive
     * failures or one timeout, and serving after a success.
     */
    public RegistrationBuilder check(HealthCheck health, Duration interval) {
        check = Objects.requireNonNull(health);
        everyMs = Args.millis("the interval", interval, 1, Args.DAY_MS);
        return this;
    }

    /**
     * Registers the instance, and keeps it registered until the result is closed.
     *
     * @throws ConclaveException with {@link Reason#INSTANCE_EXISTS} if the ID is taken
     */
    public Registration register() {
        return start(false);
    }

    /** Returns at once, and registers the instance as soon as the cluster is reachable and the ID is free. */
    public Registration registerInBackground() {
        return start(true);
    }

    private Registration start(boolean background) {
        String unique = id != null ? id : leases.host() + "-" + HexFormat.of().formatHex(RequestIds.random(4));
        Instance.Status first = check != null && status == Instance.Status.SERVING ? Instance.Status.STARTING : status;
        Instance instance = new Instance(service, unique, address, first, weight, zone, metadata);
        Registration registration = new Registration(leases, instance, leases.settings(ttlMs));
        if (!background) {
            registration.registerFirst(caller.timeoutMs());
        }
        registration.start();
        if (check != null) {
            new HealthMonitor(
                            registration.rpc.threads,
                            registration.stop,
                            registration::reportHealth,
                            check::run,
                            everyMs)
                    .start();
        }
        return registration;
    }
}
