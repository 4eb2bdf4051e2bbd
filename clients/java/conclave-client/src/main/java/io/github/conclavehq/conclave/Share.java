package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.session.GrantState;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;

/** The partitions that a member has until the next rebalance. Its own token only identifies this assignment. */
public final class Share extends Grant {
    private final Map<Integer, Partition> all = new TreeMap<>();

    Share(GrantState state, Loop loop, List<Wire.PartitionRange> ranges, long generation) {
        super(state);
        this.loop = loop;
        tokensOf(ranges).forEach((number, token) -> all.put(number, new Partition(state, number, token, generation)));
    }

    /** Returns the token of each partition. */
    static Map<Integer, Long> tokensOf(List<Wire.PartitionRange> ranges) {
        Map<Integer, Long> tokens = new LinkedHashMap<>();
        for (Wire.PartitionRange range : ranges) {
            IntStream.rangeClosed(range.first, range.last).forEach(number -> tokens.put(number, range.token));
        }
        return tokens;
    }

    /** Returns the numbers of the partitions, in ascending order. There is at least one. */
    public List<Integer> partitions() {
        return List.copyOf(all.keySet());
    }

    /**
     * Returns one partition. A block that {@link Grant#enter} opens for it fences SQL.
     *
     * @throws IllegalArgumentException if the partition is not in this share
     */
    public Partition partition(int number) {
        Args.require(all.containsKey(number), "partition " + number + " is not in " + this);
        Partition partition = all.get(number);
        partition.loop = loop;
        return partition;
    }

    /**
     * Returns the fencing token of a partition, which is higher than those of its earlier owners.
     *
     * @throws IllegalArgumentException if the partition is not in this share
     */
    public long token(int partition) {
        return partition(partition).token();
    }

    /**
     * Returns a guard that fails once a partition has moved.
     *
     * @throws IllegalArgumentException if the partition is not in this share
     */
    public Guard guard(int partition) {
        return partition(partition).guard();
    }
}
