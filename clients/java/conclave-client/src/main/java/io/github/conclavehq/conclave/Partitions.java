package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** A group that divides partitions among its members. It is immutable, and its options return a changed copy. */
public final class Partitions {
    /** After this time without a change, a stream is reopened, to detect a silent node. */
    private static final double IDLE_MS = 30_000;

    final String name;
    final int of;
    final int weight;
    final String value;
    private final Leases leases;
    private final long ttlMs;

    Partitions(Leases leases, String name, int of, int weight, String value, long ttlMs) {
        this.leases = leases;
        this.name = Args.name("the name of a group", name);
        this.of = Args.count("the number of partitions", of, 4096);
        this.weight = Args.count("the weight", weight, 1000);
        this.value = Objects.requireNonNull(value);
        this.ttlMs = ttlMs;
    }

    /** Sets this member's relative share of the partitions, up to 1000. Default: 1. */
    public Partitions weight(int share) {
        return new Partitions(leases, name, of, share, value, ttlMs);
    }

    /** Sets what observers see of this member, such as its address; up to 1 KiB. */
    public Partitions value(String text) {
        return new Partitions(leases, name, of, weight, text, ttlMs);
    }

    /** Sets how long the partitions stay with a member that has crashed. Default: the client's TTL. */
    public Partitions ttl(Duration ttl) {
        return new Partitions(leases, name, of, weight, value, Lease.Settings.ttl(ttl));
    }

    /**
     * Joins the group, and runs code while this member has partitions. When they change, the code is signaled, and runs
     * again with the new ones. No partition moves before it has ended. The loop joins again after an outage. It leaves
     * and ends when the code returns or fails without a signal, or an administrator removes the member.
     */
    public Membership start(Action<Share, ?> work) {
        return startCalling(Ending.taskOf(work));
    }

    /** Like {@link #start}, for code that may return a future. */
    public Membership startCalling(Task<Share, ?, ?> work) {
        return launch(Objects.requireNonNull(work), null);
    }

    private Membership launch(@Nullable Task<Share, ?, ?> work, @Nullable Task<Partition, ?, ?> each) {
        Membership membership = new Membership(leases, this, leases.settings(ttlMs), work, each);
        membership.launch();
        return membership;
    }

    /**
     * Calls {@link #start}, and waits like {@link Loop#join}.
     *
     * @throws InterruptedException after the member has left, if the calling thread is interrupted
     * @throws LostException if an administrator has removed the member
     */
    public void run(Action<Share, ?> work) throws InterruptedException {
        try (Membership membership = start(work)) {
            membership.join();
        }
    }

    /**
     * Joins the group, and runs code on a thread of its own for each partition that this member owns. A rebalance signals
     * only the partitions that move, and each moves once its own code has ended. If the code returns or fails without a
     * signal, its exception is logged, and it runs again after a backoff of up to 10 s. It never runs twice at once for
     * one partition. After an outage, the loop joins again once the code of all partitions has ended. It fails if an
     * administrator removes the member.
     */
    public Membership startEach(Action<Partition, ?> work) {
        return startEachCalling(Ending.taskOf(work));
    }

    /** Like {@link #startEach}, for code that may return a future. */
    public Membership startEachCalling(Task<Partition, ?, ?> work) {
        return launch(null, Objects.requireNonNull(work));
    }

    /** Calls {@link #startEach}, and waits like {@link #run}. */
    public void runEach(Action<Partition, ?> work) throws InterruptedException {
        try (Membership membership = startEach(work)) {
            membership.join();
        }
    }

    /**
     * Returns the partition of a key, which is the same in every client. It sends nothing.
     *
     * @throws IllegalArgumentException if the key contains an unpaired surrogate
     */
    public int partitionOf(String key) {
        Args.require(StandardCharsets.UTF_8.newEncoder().canEncode(key), "the key contains an unpaired surrogate");
        return partitionOf(key.getBytes(StandardCharsets.UTF_8));
    }

    /** Is {@link #partitionOf(String)} for bytes. */
    public int partitionOf(byte[] key) {
        try {
            return Integer.remainderUnsigned(
                    ByteBuffer.wrap(MessageDigest.getInstance("SHA-256").digest(key))
                            .getInt(),
                    of);
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every JVM has SHA-256", e);
        }
    }

    /**
     * Delivers the owner of every partition, and then each change. It does not join the group. After a reconnect, it
     * continues with the owners at that time. Only a guard proves that one is current.
     */
    public Watch<Ownership> observe() {
        // A new stream repeats all owners. A recreated cluster repeats tokens, but not leases.
        Map<Integer, List<Long>> shown = new HashMap<>();
        return Watch.of(
                leases.rpc, () -> new Wire.ObserveGroupRequest().name(name).of(of), IDLE_MS, message -> {
                    List<Ownership> changes = new ArrayList<>();
                    for (Wire.PartitionOwner member : message.owners) {
                        Share.tokensOf(member.partitions).forEach((number, token) -> {
                            List<Long> state = List.of(member.leaseId, token);
                            if (!state.equals(shown.put(number, state))) {
                                changes.add(new Ownership(number, ownerOf(member, token)));
                            }
                        });
                    }
                    return changes;
                });
    }

    private static Optional<Ownership.Owner> ownerOf(Wire.PartitionOwner member, long token) {
        String identity = member.card == null ? "" : member.card.identity;
        return member.leaseId == 0
                ? Optional.empty()
                : Optional.of(new Ownership.Owner(token, Values.text(member.value), identity));
    }

    @Override
    public String toString() {
        return "group \"" + name + "\"";
    }
}
