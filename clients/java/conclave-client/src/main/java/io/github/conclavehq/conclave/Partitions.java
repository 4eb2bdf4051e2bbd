package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Args;
import java.time.Duration;
import java.util.Objects;

/** A group that divides partitions among its members. It is immutable, and its options return a changed copy. */
public final class Partitions {
    final String name;
    final int of;
    final int weight;
    private final Leases leases;
    private final long ttlMs;

    Partitions(Leases leases, String name, int of, int weight, long ttlMs) {
        this.leases = leases;
        this.name = Args.name("the name of a group", name);
        this.of = Args.count("the number of partitions", of, 4096);
        this.weight = Args.count("the weight", weight, 1000);
        this.ttlMs = ttlMs;
    }

    /** Sets this member's relative share of the partitions, up to 1000. Default: 1. */
    public Partitions weight(int share) {
        return new Partitions(leases, name, of, share, ttlMs);
    }

    /** Sets how long the partitions stay with a member that has crashed. Default: the client's TTL. */
    public Partitions ttl(Duration ttl) {
        return new Partitions(leases, name, of, weight, Lease.Settings.ttl(ttl));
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
        Membership membership = new Membership(leases, this, leases.settings(ttlMs), Objects.requireNonNull(work));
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

    @Override
    public String toString() {
        return "group \"" + name + "\"";
    }
}
