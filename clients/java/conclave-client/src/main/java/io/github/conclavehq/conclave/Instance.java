package io.github.conclavehq.conclave;

import java.util.HashMap;
import java.util.Map;

/**
 * One running copy of a service.
 *
 * @param service the name of the service
 * @param id its ID, which is unique within the service
 * @param address where it accepts requests
 * @param status whether it should get requests
 * @param weight its relative share of them
 * @param zone its zone, or an empty string
 * @param metadata what else its clients need to know
 */
public record Instance(
        String service,
        String id,
        String address,
        Status status,
        int weight,
        String zone,
        Map<String, String> metadata) {

    /** Send new requests only to instances that are serving, or to those with a warning if there are none. */
    public enum Status {
        STARTING,
        SERVING,
        WARNING,
        DRAINING,
        DOWN
    }

    /** Copies the metadata. */
    public Instance {
        metadata = Map.copyOf(metadata);
    }

    static Instance of(Wire.Instance wire) {
        Status status =
                wire.status == Wire.InstanceStatus.UNSPECIFIED ? Status.DOWN : Status.valueOf(wire.status.name());
        return new Instance(wire.service, wire.id, wire.address, status, wire.weight, wire.zone, wire.metadata);
    }

    Instance with(Status newStatus, int newWeight, Map<String, String> changes) {
        Map<String, String> merged = new HashMap<>(metadata);
        merged.putAll(changes);
        merged.values().removeIf(String::isEmpty);
        return new Instance(service, id, address, newStatus, newWeight, zone, merged);
    }
}
