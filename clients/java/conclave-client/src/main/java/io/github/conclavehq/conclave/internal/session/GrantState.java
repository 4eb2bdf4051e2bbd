package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The state of a grant: whether the session still holds it, and the blocks that run under it. */
public final class GrantState {
    public final Lease lease;
    public final GrantKey key;
    /** The request that gives the grant back. */
    public volatile Request<?> release;
    /** Aborts when the grant ends for the application. */
    public final Signal lifetime = new Signal();
    /** The signal to its blocks. It aborts earlier if their worker or election loop stops. */
    public final Signal signal = new Signal(lifetime);

    public final Blocks blocks;
    /** The other holds of a request for several locks. This grant stands for all of them. */
    public volatile List<GrantState> parts = List.of();

    volatile boolean isPart;
    /** Set for a job. */
    public volatile @Nullable TimeLimit claim;

    /** When the client learned that the server has ended the grant. */
    private volatile @Nullable Time displaced;
    /** The transactions in flight that may ack the job. */
    private int acking;

    private boolean acked;
    private @Nullable ConclaveException deferred;

    /** The time that a grant has apart from the time of its session. */
    public interface TimeLimit {
        /** Reads the clock, and ends the grant if its time is over. */
        void poll();

        double leftMs();

        double stopInMs();
    }

    GrantState(Lease lease, GrantKey key, Request<?> release) {
        this.lease = lease;
        this.key = key;
        this.release = release;
        blocks = new Blocks(this);
        signal.listen(reason -> blocks.signaled());
        lifetime.listen(reason -> {
            lease.grants.remove(this);
            blocks.reschedule();
        });
    }

    /** Makes other holds end with this hold, and this hold end with the loss of any other. */
    public void adopt(List<GrantState> others) {
        parts = others;
        release = new Wire.ReleaseLocksRequest().holds(holdRefs());
        for (GrantState part : others) {
            part.isPart = true;
            part.lifetime.listen(reason -> {
                if (part.displaced != null) {
                    displace(reason);
                }
            });
            lifetime.listen(reason -> part.end(Errors.RELEASED));
        }
    }

    /** Returns a grant with its own signal and blocks, which ends with this one at the latest. */
    public GrantState child() {
        GrantState child = new GrantState(lease, key, release);
        Consumer<ConclaveException> follow = reason -> {
            child.displaced = displaced;
            child.end(reason);
        };
        child.lifetime.listen(reason -> lifetime.remove(follow));
        lifetime.listen(follow);
        return child;
    }

    public List<GrantState> withParts() {
        return parts.isEmpty()
                ? List.of(this)
                : Stream.concat(Stream.of(this), parts.stream()).toList();
    }

    public List<Wire.HoldRef> holdRefs() {
        return withParts().stream().map(part -> part.key.toHoldRef()).toList();
    }

    /** Reads the clock, and reports whether the grant is still held. */
    public boolean held() {
        if (!lease.alive()) {
            lease.endWithSession(this);
        }
        TimeLimit job = claim;
        if (job != null) {
            job.poll();
        }
        boolean ended = lifetime.aborted();
        if (ended) {
            signal.abort(lifetime.reason()); // another thread may not have passed it on yet
        }
        return !ended;
    }

    public void checkHeld() {
        if (!held()) {
            lifetime.check();
        }
    }

    /** Returns why the grant has ended, unless it is held or was released. */
    public @Nullable ConclaveException loss() {
        return held() || lifetime.reason() == Errors.RELEASED ? null : lifetime.reason();
    }

    /** Ends the grant for the application. The server keeps it until it is released or expires. */
    public void end(ConclaveException reason) {
        lifetime.abort(reason);
    }

    /** Ends a grant that may already have a successor. A rebalance only signals, because it waits for the code. */
    public void displace(ConclaveException loss) {
        if (Errors.is(loss, Reason.PARTITIONS_CHANGED)) {
            signal.abort(loss);
            return;
        }
        if (displaced == null) {
            displaced = Time.now();
        }
        end(loss);
    }

    /** Lets the successor of a broken grant start. Without this call, it does so after a TTL. */
    public void releaseLost() {
        if (lease.alive()) {
            lease.rpc.threads.run(() -> {
                try {
                    lease.call(release, (double) lease.settings.ttlMs());
                } catch (ConclaveException e) {
                    lease.rpc.log.debug(key + " has ended: " + e.getMessage());
                }
            });
        }
    }

    /**
     * Releases several locks after the loss of one lock, and then frees their seat. Without a permission for a lost lock,
     * a release of all would be denied.
     */
    public void releaseEach(Seats.Seat seat) {
        if (!lease.alive()) {
            seat.close();
            return;
        }
        lease.rpc.threads.run(() -> {
            try (seat) {
                withParts().forEach(GrantState::releasePart);
            }
        });
    }

    private void releasePart() {
        try {
            lease.call(new Wire.ReleaseLocksRequest().holds(List.of(key.toHoldRef())), Time.FOREVER);
        } catch (ConclaveException e) {
            if (!Errors.isGone(e) && !lease.grants.hasLost(key)) {
                lease.giveUp(key + " could not be released", e);
            }
        }
    }

    /** Handles a check that has not found the grant. A transaction that acks the job may be the cause. */
    public void missing(ConclaveException loss) {
        synchronized (this) {
            if (acking > 0 || acked || lifetime.aborted()) {
                deferred = loss;
                return;
            }
        }
        displace(loss);
        lease.rpc.log.retry(loss instanceof LostException, loss.getMessage());
    }

    public synchronized void beginAck() {
        acking++;
    }

    public void endAck(boolean succeeded) {
        ConclaveException loss;
        synchronized (this) {
            acked |= succeeded;
            acking--;
            loss = deferred;
        }
        if (loss != null) {
            missing(loss);
        }
    }

    /** Reports whether a transaction has acked the job. No successor can start, so its handler may continue. */
    public synchronized boolean acked() {
        return acked;
    }

    public double leftMs() {
        TimeLimit job = claim;
        return Math.min(lease.deadline.leftMs(), job == null || acked() ? Time.FOREVER : job.leftMs());
    }

    /** Returns the time until its blocks must have ended. */
    double stopInMs() {
        TimeLimit job = claim;
        Time since = displaced;
        double ms = Math.min(lease.deadline.stopInMs(), job == null ? Time.FOREVER : job.stopInMs());
        return since == null ? ms : Math.min(ms, Deadline.slackMs(lease.settings.ttlMs()) / 2 - since.ageMs());
    }
}
