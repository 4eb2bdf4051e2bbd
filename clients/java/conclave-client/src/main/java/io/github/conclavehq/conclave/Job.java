package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.queue.Claim;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.BodyFormat;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Values;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** A job that a worker has claimed. Its token is the claim's receipt, and its name is that of the queue. */
public final class Job extends Grant {
    private static final String KEY_HEADER = "conclave-key";
    /** TypeScript marks a string that looks like JSON with it. */
    private static final int MAX_RESULT_BYTES = 64 << 10;

    final Claim claim;
    /** The operation that begins with its handler. */
    volatile Observed observed = Observed.NONE;

    Job(Claim claim) {
        super(claim.grant);
        this.claim = claim;
    }

    /**
     * Returns the job whose handler the calling thread runs.
     *
     * @throws IllegalStateException if there is none
     */
    public static Job current() {
        return Block.current(Job.class);
    }

    /** Returns its ID. */
    public long id() {
        return claim.job.jobId;
    }

    /** Returns a key that is the same in all attempts, to make an effect in another system idempotent. */
    public String key() {
        return claim.job.headers.getOrDefault(KEY_HEADER, Long.toUnsignedString(id()));
    }

    /** Returns its body as UTF-8 text. */
    public String text() {
        return Values.text(claim.job.body);
    }

    /** Returns a copy of its body. */
    public byte[] bytes() {
        return Values.bytes(claim.job.body);
    }

    /** Returns its headers. */
    public Map<String, String> headers() {
        return visible(claim.job.headers);
    }

    static Map<String, String> visible(Map<String, String> all) {
        Map<String, String> headers = new HashMap<>(all);
        headers.remove(KEY_HEADER); // a handler may pass them to other jobs
        headers.remove(BodyFormat.HEADER);
        return Map.copyOf(headers);
    }

    /** Returns when it was enqueued, by the cluster's clock. */
    public Instant enqueued() {
        return claim.job.enqueued;
    }

    /** Returns when it became ready for this attempt, as after a delay or a backoff, by the same clock. */
    public Instant ready() {
        return claim.job.ready != null ? claim.job.ready : enqueued();
    }

    /** Returns the number of this attempt, from 1. */
    public int attempt() {
        return claim.job.attempt;
    }

    /** Returns the number of the last attempt. */
    public int maxAttempts() {
        return claim.job.maxAttempts;
    }

    /**
     * Records what the handler is doing, for people. A long note is shortened.
     *
     * @throws LostException if the job was lost
     */
    public void progress(String note) {
        state.checkHeld();
        claim.extend(state.lifetime, state.lease.rpc.config.timeoutMs(), Values.clip(note, Claim.MAX_REASON_BYTES));
    }

    /** Sets the result, of at most 64 KiB, that is stored when the job is done. */
    public void setResult(String text) {
        setResult(text.getBytes(StandardCharsets.UTF_8));
    }

    /** Sets the result, of at most 64 KiB, that is stored when the job is done. */
    public void setResult(byte[] bytes) {
        Args.require(bytes.length <= MAX_RESULT_BYTES, "a result may have 64 KiB; store a larger one elsewhere");
        claim.result = Values.of(bytes);
    }

    /** Tells the observer that the handler starts. */
    Observed observe() {
        Observed.reportLoss(state.lease.rpc, state.lifetime, ClientObserver.Type.JOB_LOST, name(), "", this);
        observed = Observed.start(state.lease.rpc, ClientObserver.Type.JOB, name(), "", this, Map.of())
                .granted(token());
        claim.listener = new Claim.Listener() {
            @Override
            public void acked() {
                observed.end(ClientObserver.Outcome.DONE, null);
            }

            @Override
            public void lost(Throwable cause) {
                observed.end(ClientObserver.Outcome.LOST, cause);
            }
        };
        return observed;
    }

    /** Sends the handler's outcome, and tells the observer. */
    void report(Request<?> request, ClientObserver.Outcome outcome, @Nullable Throwable error) {
        if (claim.report(request)) {
            observed.end(outcome, error);
        }
    }

    /** Returns the outcome of a job whose claim has ended before its handler. */
    ClientObserver.Outcome outcomeAfterItsEnd() {
        if (state.acked()) {
            return ClientObserver.Outcome.DONE;
        }
        return state.key.timedOut(state.lifetime.reason())
                ? ClientObserver.Outcome.TIMEOUT
                : ClientObserver.Outcome.LOST;
    }
}
