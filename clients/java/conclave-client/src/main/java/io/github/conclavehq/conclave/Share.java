package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.session.GrantState;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;

/** The partitions that a member has until the next rebalance. Its own token only identifies this assignment. */
public final class Share extends Grant {
    private final Map<Integer, Long> tokens = new TreeMap<>();

    Share(GrantState state, List<Wire.PartitionRange> ranges) {
        super(state);
        for (Wire.PartitionRange range : ranges) {
            IntStream.rangeClosed(range.first, range.last).forEach(number -> tokens.put(number, range.token));
        }
    }

    /** Returns the numbers of the partitions, in ascending order. There is at least one. */
    public List<Integer> partitions() {
        return List.copyOf(tokens.keySet());
    }

    /**
     * Returns the fencing token of a partition, which is higher than those of its earlier owners.
     *
     * @throws IllegalArgumentException if the partition is not in this share
     */
    public long token(int partition) {
        Args.require(tokens.containsKey(partition), "partition " + partition + " is not in " + this);
        return tokens.get(partition);
    }

    /**
     * Returns a guard that fails once a partition has moved.
     *
     * @throws IllegalArgumentException if the partition is not in this share
     */
    public Guard guard(int partition) {
        Wire.PartitionGuard guard =
                new Wire.PartitionGuard().name(name()).partition(partition).token(token(partition));
        return new Guard(List.of(new Wire.Guard().partition(guard)));
    }
}
