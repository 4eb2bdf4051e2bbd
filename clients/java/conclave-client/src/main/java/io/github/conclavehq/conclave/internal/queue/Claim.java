package io.github.conclavehq.conclave.internal.queue;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.session.Acquisition;
import io.github.conclavehq.conclave.internal.session.Deadline;
import io.github.conclavehq.conclave.internal.session.GrantKey;
import io.github.conclavehq.conclave.internal.session.GrantState;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Traffic;
import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.time.Duration;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/** Keeps a job claimed until its outcome is reported. */
public final class Claim implements GrantState.TimeLimit {
    public static final int MAX_JOBS_PER_CALL = 1000;
    public static final int MAX_REASON_BYTES = 1024;
    private static final int MAX_STACK_BYTES = 8 << 10;
    /** How long a job runs before its claim is confirmed. A shorter one saves that commit. */
    private static final double CONFIRM_AFTER_MS = 250;

    public final GrantState grant;
    public final Wire.ClaimedJob job;
    public volatile Wire.@Nullable Value result;
    /** Is set when the job's handler starts. */
    public volatile Listener listener = new Listener() {};

    private final Lease lease;
    private final long claimMs;
    private final Time requested;
    /** The time limit counts from the arrival of the claim's response. */
    private final Time received;

    private volatile @Nullable Deadline deadline;
    private volatile @Nullable Future<?> extension;

    /** Learns how a claim has ended. It may be told more than once, and only the first call applies. */
    public interface Listener {
        default void acked() {}

        /** The job's outcome was not recorded. */
        default void lost(Throwable cause) {}
    }

    public Claim(GrantState grant, Wire.ClaimedJob job, long claimMs, Acquisition.Result<?> acquired) {
        this.grant = grant;
        this.job = job;
        this.claimMs = claimMs;
        lease = grant.lease;
        requested = acquired.sent();
        received = acquired.received();
        grant.claim = this;
    }

    /** Returns the request that gives a job back without using an attempt. */
    public static Wire.NackJobRequest giveBack(GrantKey key) {
        return new Wire.NackJobRequest()
                .queue(key.name())
                .jobId(key.jobId())
                .receipt(key.token())
                .notFailed(true)
                .reason("the worker stopped");
    }

    private double limitLeftMs() {
        return job.timeout == null ? Time.FOREVER : job.timeout.toMillis() - received.ageMs();
    }

    @Override
    public double leftMs() {
        Deadline started = deadline;
        return Math.min(limitLeftMs(), started == null ? Time.FOREVER : started.leftMs());
    }

    @Override
    public double stopInMs() {
        Deadline started = deadline;
        return started == null ? Time.FOREVER : started.stopInMs();
    }

    /** Reads the clock, and ends the claim if its deadline or the job's time limit has passed. */
    @Override
    public void poll() {
        Deadline started = deadline;
        if (started != null) {
            started.poll();
        }
        if (limitLeftMs() <= 0) {
            lose("timed out", true);
        }
    }

    private void lose(String why, boolean byServer) {
        if (grant.lifetime.aborted() || grant.acked()) {
            return;
        }
        ConclaveException loss = grant.key.loss(why);
        if (byServer) {
            grant.displace(loss);
        } else {
            grant.end(loss);
        }
        lease.rpc.log.warn(loss.getMessage());
    }

    /** Starts the claim's deadline, which counts from its request. The job may run once this has returned. */
    public void begin() {
        boolean stale = (job.unconfirmed && !job.mayStart) || requested.ageMs() > claimMs / 3.0;
        Time since = stale ? extend(grant.signal, claimMs, "") : requested;
        String why = "its claim was not extended in time; the cluster was unreachable or the process was paused";
        Deadline started = new Deadline(lease.rpc.threads, since, claimMs, 0, () -> lose(why, false));
        deadline = started;
        started.schedule();
        Future<?> limit =
                job.timeout == null ? null : lease.rpc.threads.after(limitLeftMs(), () -> lose("timed out", true));
        extendLater(started, stale || !job.unconfirmed, 0);
        grant.lifetime.listen(reason -> {
            started.stop();
            Threads.cancel(limit);
            Threads.cancel(extension);
        });
    }

    /** Extends the claim whenever half of its time is left. */
    private void extendLater(Deadline started, boolean confirmed, double leastMs) {
        double dueMs = Math.min(started.leftMs() - claimMs / 2.0, confirmed ? Time.FOREVER : CONFIRM_AFTER_MS);
        extension = lease.rpc.threads.after(
                Math.max(leastMs, dueMs),
                () -> lease.rpc.threads.run(() -> {
                    boolean extended = false;
                    try {
                        if (grant.held() && !grant.acked()) {
                            double timeoutMs = Math.max(1, started.leftMs());
                            started.extend(extend(grant.lifetime, timeoutMs, "", Traffic.RENEWAL));
                            extended = true;
                        }
                    } catch (ConclaveException e) {
                        lease.rpc.log.retry(
                                grant.held() && !Errors.isGone(e),
                                "extending the claim of " + grant.key + " failed: " + e.getMessage());
                    }
                    if (grant.held() && !grant.acked()) {
                        extendLater(started, confirmed || extended, claimMs / 10.0);
                    }
                }));
    }

    /** Extends the claim, and returns when the request was sent. */
    public Time extend(Signal signal, double timeoutMs, String note) {
        return extend(signal, timeoutMs, note, Traffic.CALL);
    }

    private Time extend(Signal signal, double timeoutMs, String note, Traffic traffic) {
        Time sent = Time.now();
        Wire.ExtendClaimRequest request = new Wire.ExtendClaimRequest()
                .queue(grant.key.name())
                .jobId(job.jobId)
                .receipt(job.receipt)
                .claimFor(Duration.ofMillis(claimMs))
                .note(note);
        request.traffic = traffic;
        try {
            lease.call(request, signal, timeoutMs);
            return sent;
        } catch (ConclaveException e) {
            if (Errors.isGone(e)) {
                grant.missing(grant.key.loss(e.getMessage()));
            }
            throw e;
        }
    }

    public Wire.AckJobRequest ack() {
        return new Wire.AckJobRequest()
                .queue(grant.key.name())
                .jobId(job.jobId)
                .receipt(job.receipt)
                .result(result);
    }

    /** Ends the claim for the handler, and reports whether its outcome is still to be sent. */
    public boolean end() {
        boolean open = grant.held() && !grant.acked();
        grant.end(Errors.RELEASED);
        return open;
    }

    /** Sends the outcome, and reports whether it was recorded. If not, the claim is no longer extended, and expires. */
    public boolean report(Request<?> request) {
        try {
            send(request);
            return true;
        } catch (ConclaveException e) {
            notRecorded(e);
            listener.lost(e);
            return false;
        }
    }

    /** Acks the job in a request of its own, and reports whether the ack was recorded. */
    public boolean reportAck() {
        boolean recorded = report(ack());
        if (recorded) {
            listener.acked();
        }
        return recorded;
    }

    public void notRecorded(ConclaveException why) {
        lease.rpc.log.warn(
                "the outcome of " + grant.key + " was not recorded, so it may run again: " + why.getMessage());
    }

    /** Returns the request that gives the job back for a time, without using an attempt. */
    public Request<?> postponement(String reason, Duration delay) {
        return giveBack(grant.key).reason(Values.clip(reason, MAX_REASON_BYTES)).delay(delay);
    }

    /** Logs an exception of the handler, and returns the request that dead-letters the job or fails its attempt. */
    public Request<?> failure(Throwable error, boolean bury) {
        String reason = Values.clip(bury ? Errors.describe(error) : error.toString(), MAX_REASON_BYTES);
        String outcome = bury ? " is dead-lettered: " : " failed in attempt " + job.attempt + ": ";
        lease.rpc.log.warn(grant.key + outcome + reason, error);
        StringWriter trace = new StringWriter();
        error.printStackTrace(new PrintWriter(trace));
        String stack = Values.clip(trace.toString(), MAX_STACK_BYTES);
        return bury
                ? new Wire.BuryJobRequest()
                        .queue(grant.key.name())
                        .jobId(job.jobId)
                        .receipt(job.receipt)
                        .reason(reason)
                        .stack(stack)
                : giveBack(grant.key).notFailed(false).reason(reason).stack(stack);
    }

    private void send(Request<?> outcome) {
        lease.call(outcome, Math.max((double) claimMs, lease.rpc.config.timeoutMs()));
    }
}
