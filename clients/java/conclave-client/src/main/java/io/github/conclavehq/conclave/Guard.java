package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.Arrays;
import java.util.List;

/** Makes a write fail with {@link Reason#GUARD_FAILED} unless a grant is current. */
public final class Guard {
    private final List<Wire.Guard> wire;

    Guard(List<Wire.Guard> wire) {
        this.wire = wire;
    }

    static List<Wire.Guard> toWire(Guard... guards) {
        return Arrays.stream(guards).flatMap(guard -> guard.wire.stream()).toList();
    }
}
