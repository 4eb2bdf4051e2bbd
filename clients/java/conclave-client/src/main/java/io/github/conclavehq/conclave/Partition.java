package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.session.GrantState;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.List;

/**
 * A partition that a member owns. Its blocks fence SQL like those of a hold. After a rebalance or a stop, that and its
 * guard work until its code has ended. Only its member gives it up, so {@link #release} and {@link #close} do nothing.
 */
public final class Partition extends Tenure {
    private final int number;
    private final long token;
    private final long generation;

    Partition(GrantState state, int number, long token, long generation) {
        super(state, "partitions");
        this.number = number;
        this.token = token;
        this.generation = generation;
    }

    /** Returns its number, which counts from 0. */
    public int number() {
        return number;
    }

    /** Returns its fencing token, which is higher than those of its earlier owners. */
    @Override
    public long token() {
        return token;
    }

    /** Returns the fencing token of its group, which is higher for a group that was created again. */
    public long generation() {
        return generation;
    }

    @Override
    public Guard guard() {
        Wire.PartitionGuard guard =
                new Wire.PartitionGuard().name(name()).partition(number).token(token);
        return new Guard(List.of(new Wire.Guard().partition(guard)));
    }

    /** Only checks that it is held, because it has no time limit. */
    @Override
    public void extend() {
        state.checkHeld();
    }

    @Override
    public boolean isExclusive() {
        return true;
    }
}
