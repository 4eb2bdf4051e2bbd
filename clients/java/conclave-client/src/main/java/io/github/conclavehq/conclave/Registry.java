package io.github.conclavehq.conclave;

import static io.github.conclavehq.conclave.internal.registry.FollowedService.IDLE_MS;

import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicReference;

/** Records which instances serve what, and where. */
public final class Registry {
    private static final int PAGE = 1000;

    private final Leases leases;
    private final Caller caller;

    Registry(Leases leases, Caller caller) {
        this.leases = leases;
        this.caller = caller;
    }

    /** Returns the settings of a new instance, which has an address such as {@code 10.0.0.7:8080}. */
    public RegistrationBuilder instance(String service, String address) {
        return new RegistrationBuilder(
                leases, caller, Args.name("the name of a service", service), Args.name("the address", address));
    }

    /** Returns the names of the services that have instances. */
    public List<String> services() {
        List<String> names = new ArrayList<>();
        for (Wire.ListServicesRequest request = new Wire.ListServicesRequest().limit(PAGE); ; ) {
            Wire.ListServicesResponse page = caller.call(request);
            page.services.forEach(summary -> names.add(summary.service));
            if (!page.more) {
                return List.copyOf(names);
            }
            request.after = names.get(names.size() - 1);
        }
    }

    /** Returns the instances of a service in any status, by ID. */
    public List<Instance> instances(String service) {
        List<Instance> all = new ArrayList<>();
        Wire.ListInstancesRequest request = new Wire.ListInstancesRequest()
                .service(Args.name("the name of a service", service))
                .limit(PAGE);
        while (true) {
            Wire.ListInstancesResponse page = caller.call(request);
            page.instances.forEach(instance -> all.add(Instance.of(instance)));
            if (!page.more) {
                return List.copyOf(all);
            }
            request.afterService(service).afterId(all.get(all.size() - 1).id());
        }
    }

    /** Delivers the instances of a service, now and after each change. */
    public Watch<List<Instance>> watch(String service) {
        Args.name("the name of a service", service);
        Map<String, Instance> known = new TreeMap<>();
        AtomicReference<List<Instance>> delivered = new AtomicReference<>();
        return Watch.of(leases.rpc, () -> new Wire.WatchInstancesRequest().service(service), IDLE_MS, message -> {
            if (message.snapshot) {
                known.clear();
            }
            for (Wire.InstanceChange change : message.changes) {
                known.compute(change.instance.id, (id, before) -> change.removed ? null : Instance.of(change.instance));
            }
            List<Instance> now = List.copyOf(known.values());
            return now.equals(delivered.getAndSet(now)) ? List.of() : List.of(now);
        });
    }
}
