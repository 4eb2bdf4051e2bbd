package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.session.GrantState;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The loop of a member of a partition group. Stopping it signals the code, waits for that, and leaves the group. It
 * keeps the JVM alive until then.
 */
public final class Membership extends Loop {
    /** How long a member waits for the rest of its quota, because each change starts its code again. */
    private static final double QUOTA_WAIT_MS = 1000;
    /** How long a membership must last to reset the backoff. */
    private static final double STEADY_MS = 5000;

    private final Partitions group;
    private final Lease.Settings settings;
    /** One of the two is set. */
    private final @Nullable Task<Share, ?, ?> work;

    private final @Nullable Task<Partition, ?, ?> each;
    private double quotaWaitMs = QUOTA_WAIT_MS;
    volatile boolean ran;
    volatile @Nullable Throwable failure;

    Membership(
            Leases leases,
            Partitions group,
            Lease.Settings settings,
            @Nullable Task<Share, ?, ?> work,
            @Nullable Task<Partition, ?, ?> each) {
        super(leases, "the membership of " + group);
        this.group = group;
        this.settings = settings;
        this.work = work;
        this.each = each;
    }

    @Override
    @Nullable
    Throwable run() {
        for (Backoff backoff = new Backoff(); !stop.aborted(); stop.pause(backoff.next(0))) {
            double began = Time.ms();
            try {
                takePart();
                break;
            } catch (ConclaveException e) {
                if (stop.aborted()) {
                    break;
                }
                if (!Errors.isTransient(e) || Errors.is(e, Reason.BROKEN)) {
                    ConclaveException named = Errors.about(e, group);
                    if (ran) {
                        named.leftBlock();
                    }
                    return named;
                }
                rpc.log.warn("joining " + group + " again, because " + e.getMessage());
            }
            if (Time.ms() - began > STEADY_MS) {
                backoff.reset();
            }
        }
        return failure;
    }

    /** Each membership has a session of its own, whose end leaves the group whatever has become of the requests. */
    private void takePart() {
        Lease lease = leases.open(settings, stop, rpc.config.timeoutMs());
        try {
            Member member = new Member(group, lease);
            member.join(stop);
            if (each != null) {
                new Dispatcher(member, this, each).run();
            }
            while (work != null && serve(member, read(member))) {
                stop.check();
            }
        } finally {
            Threads.join(lease.close(), Time.FOREVER);
        }
    }

    /** Yields the surplus, while no code runs, and returns what remains. */
    private Wire.Group read(Member member) {
        while (true) {
            Wire.Group found = member.read(0, stop);
            List<Wire.PartitionRange> surplus = found.members.get(0).surplus;
            if (surplus.isEmpty()) {
                return found;
            }
            member.giveUp(surplus, false, stop);
        }
    }

    /** Keeps one share, and reports whether it has changed. It throws its loss. */
    private boolean serve(Member self, Wire.Group found) {
        Lease lease = self.lease();
        Wire.GroupMember member = found.members.get(0);
        GrantState state = self.admit(member, 0);
        Consumer<ConclaveException> signal = state.signal::abort;
        stop.listen(signal);
        try {
            lease.grants.confirm(List.of(state), stop, Time.FOREVER); // the loss stream may have opened too late
            Share share = new Share(state, this, member.partitions, found.generation);
            if (awaitQuota(share, member.quota) && !runCode(share)) {
                return false;
            }
            state.checkHeld();
            return true;
        } finally {
            stop.remove(signal);
            state.end(Errors.RELEASED);
        }
    }

    /** Reports whether the code should run. Otherwise, the share has been signaled. */
    private boolean awaitQuota(Share share, long quota) {
        int count = share.partitions().size();
        if (count == 0) {
            share.state.signal.pause(Time.FOREVER);
        } else if (count < quota) {
            double began = Time.ms();
            share.state.signal.pause(quotaWaitMs);
            quotaWaitMs -= Time.ms() - began;
        }
        return share.state.held() && !share.state.signal.aborted();
    }

    /** Reports whether the loop continues, because the code has ended after a rebalance or a loss. */
    private boolean runCode(Share share) {
        GrantState state = share.state;
        quotaWaitMs = QUOTA_WAIT_MS;
        Observed.reportLoss(rpc, state.lifetime, ClientObserver.Type.BLOCK_LOST, group.name, "partitions", null);
        Observed observed = Observed.start(rpc, ClientObserver.Type.BLOCK, group.name, "partitions");
        Ending<?> ending;
        try {
            ending = Ending.run(share, observed.around(Objects.requireNonNull(work)));
            ran = true;
        } catch (ConclaveException e) { // the signal has come before its start
            ending = new Ending<>(null, e, false, null);
        }
        boolean bySignal = Candidacy.isSignal(ending.failure(), state);
        if (ending.failure() != null) { // its tasks would keep the partitions
            state.signal.abort(Errors.of(Reason.STOPPED, this + " has failed"));
        }
        state.blocks.drain();
        Thread.interrupted(); // the code may have left the flag set
        Throwable error = bySignal ? null : ending.failure();
        if (error != null && state.held()) {
            checkSession(state.lease);
        }
        ConclaveException loss = state.loss() instanceof LostException lost ? lost : null;
        observed.endBlock(loss, error);
        boolean changed = state.signal.aborted() && Errors.is(state.signal.reason(), Reason.PARTITIONS_CHANGED);
        if ((loss != null || changed) && !ending.lazy() && !(error instanceof Error)) {
            if (error != null) {
                rpc.log.warn("the code under " + share + " has failed after its signal", error);
            }
            return true;
        }
        if (error instanceof ConclaveException own) {
            own.leftBlock();
        }
        failure = error;
        return false;
    }

    /** A guarded write can find the loss of the session before its signal arrives. */
    private void checkSession(Lease lease) {
        try {
            lease.call(new Wire.GetLeaseRequest().leaseId(lease.id), stop, Time.FOREVER);
        } catch (ConclaveException e) { // if the session is gone, the call has ended its grants
            rpc.log.debug("the session of " + group + " was not confirmed: " + e.getMessage());
        }
    }
}
