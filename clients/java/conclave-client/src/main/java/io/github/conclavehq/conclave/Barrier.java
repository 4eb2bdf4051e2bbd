package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.session.Acquisition;
import io.github.conclavehq.conclave.internal.session.GrantKey;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import kotlin.internal.LowPriorityInOverloadResolution;
import org.jspecify.annotations.Nullable;

/**
 * Lets a number of parties begin something together, and end it together. Each call is one party. A barrier is
 * immutable, and its options return a changed copy.
 */
@SuppressWarnings("overloads") // a Task is a Code, so Java prefers it
public final class Barrier {
    private final Leases leases;
    private final String name;
    private final int parties;
    private final OnLoss policy;
    private final long ttlMs;
    private final double timeoutMs;

    /** What becomes of a round when a party crashes, fails or gives up. */
    public enum OnLoss {
        /** The others wait for a replacement. Once the round has begun, that needs the same identity. */
        WAIT,
        /** The round ends for all. */
        BREAK,
        /** The others continue without it. Each party's client needs its own identity. */
        SHRINK
    }

    Barrier(Leases leases, String name, int parties, OnLoss policy, long ttlMs, double timeoutMs) {
        this.leases = leases;
        this.name = Args.name("the name of a barrier", name);
        this.parties = Args.count("the number of parties", parties, 1000);
        this.policy = Objects.requireNonNull(policy);
        this.ttlMs = ttlMs;
        this.timeoutMs = timeoutMs;
    }

    /** Sets the policy, which must be the same for all parties. Default: wait. */
    public Barrier onLoss(OnLoss onLoss) {
        return new Barrier(leases, name, parties, onLoss, ttlMs, timeoutMs);
    }

    /** Sets how long a party that has crashed still counts. Default: the client's TTL. */
    public Barrier ttl(Duration ttl) {
        return new Barrier(leases, name, parties, policy, Lease.Settings.ttl(ttl), timeoutMs);
    }

    /** Sets how long entering, and then leaving, waits for the others. Default: no limit. */
    public Barrier timeout(Duration timeout) {
        Args.require(!timeout.isZero(), "a barrier's timeout must be positive");
        return new Barrier(leases, name, parties, policy, ttlMs, Args.timeout(timeout));
    }

    /**
     * Waits until all parties have entered. The caller must leave the round, and close it.
     *
     * @throws BusyException if they have not entered in time
     * @throws ConclaveException with {@link Reason#WAIT_CANCELED} if the round was broken
     */
    public Round enter() {
        try (Wait wait = newWait(toString())) {
            return new Round(this, wait.asParty().acquire(null, ttlMs, false, lease -> entering(lease, wait)));
        }
    }

    /**
     * Enters, runs code as a block, and waits until all others have left. If the code fails, the party is lost.
     * {@link ConclaveException#ran} tells whether an error of the client has come after the code's start.
     *
     * @throws LostException if the round was broken, or the session was lost, after the code had started
     * @throws BusyException if the others have not entered, or not left, in time
     */
    @LowPriorityInOverloadResolution
    public <T extends @Nullable Object, E extends Throwable> T call(Task<Round, T, E> code) throws E {
        Objects.requireNonNull(code);
        Round round = enter();
        return Ending.<Round, T, E>observe(round, "barrier", code, round::finish);
    }

    /** Is {@link #call(Task)} for Kotlin. */
    public <T extends @Nullable Object> T call(Code<Round, T> code) throws Throwable {
        return call((Task<Round, T, Throwable>) code::call);
    }

    /** Like {@link #call(Task)}, for code without a result. */
    @LowPriorityInOverloadResolution
    public <E extends Throwable> void run(Action<Round, E> code) throws E {
        call(Ending.taskOf(code));
    }

    /** Is {@link #run(Action)} for Kotlin. */
    public void run(Code.WithoutResult<Round> code) throws Throwable {
        run((Action<Round, Throwable>) code::run);
    }

    Wait newWait(String subject) {
        return new Wait(leases, List.of(subject), timeoutMs, leases.rpc.closing);
    }

    private Acquisition.Plan<?> entering(Lease lease, Wait wait) {
        return new Acquisition.Plan<>(
                new Wire.EnterBarrierRequest()
                        .name(name)
                        .parties(parties)
                        .onLoss(policy == OnLoss.WAIT ? Wire.OnLoss.UNSPECIFIED : Wire.OnLoss.valueOf(policy.name()))
                        .leaseId(lease.id)
                        .card(lease.card)
                        .waitField(wait.duration())
                        .waitForever(wait.forever()),
                true,
                entered -> List.of(new GrantKey(Wire.LostKind.BARRIER, name, entered.round, 0, 0)),
                entered -> entered.lost,
                key -> leave(lease, key.token()).lost(true));
    }

    Wire.LeaveBarrierRequest leave(Lease lease, long round) {
        return new Wire.LeaveBarrierRequest().name(name).round(round).leaseId(lease.id);
    }

    @Override
    public String toString() {
        return "barrier \"" + name + "\"";
    }
}
