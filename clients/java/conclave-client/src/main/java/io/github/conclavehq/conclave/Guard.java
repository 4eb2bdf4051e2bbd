package io.github.conclavehq.conclave;

import java.util.Arrays;
import java.util.List;

/** Makes a write fail with {@link Reason#GUARD_FAILED} unless a grant is current. */
public final class Guard {
    private final GrantKey key;

    Guard(GrantKey key) {
        this.key = key;
    }

    static List<Wire.Guard> toWire(Guard... guards) {
        return Arrays.stream(guards).map(guard -> guard.key.toGuard()).toList();
    }
}
