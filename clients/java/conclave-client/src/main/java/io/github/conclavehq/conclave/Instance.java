package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.Map;

/** One running copy of a service. Its weight is its relative share of the requests. */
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

    Instance with(Status changed) {
        return new Instance(service, id, address, changed, weight, zone, metadata);
    }

    Wire.Instance toWire() {
        Wire.Instance wire = new Wire.Instance().service(service).id(id).address(address);
        return wire.status(Wire.InstanceStatus.valueOf(status.name()))
                .weight(weight)
                .zone(zone)
                .metadata(metadata);
    }
}
