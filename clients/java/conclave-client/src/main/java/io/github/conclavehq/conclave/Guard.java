package io.github.conclavehq.conclave;

import java.util.Arrays;
import java.util.List;

/** Makes a write fail with {@link Reason#GUARD_FAILED} unless a grant is current. */
public final class Guard {
    private final GrantKey key;

    Guard(GrantKey key) {
        this.key = key;
    }

    /** Returns the guard of an exclusive hold, whose token another process has passed on. */
    public static Guard mutex(String name, long token) {
        return new Guard(new GrantKey(Wire.LostKind.MUTEX, Args.name("the name of a lock", name), token, 0, 0));
    }

    /** Returns the guard of a term, whose token another process has passed on. */
    public static Guard election(String name, long token) {
        return new Guard(new GrantKey(Wire.LostKind.ELECTION, Args.name("the name of an election", name), token, 0, 0));
    }

    static List<Wire.Guard> toWire(Guard... guards) {
        return Arrays.stream(guards).map(guard -> guard.key.toGuard()).toList();
    }
}
