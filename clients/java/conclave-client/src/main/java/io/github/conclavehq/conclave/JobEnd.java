package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** How a job has ended. */
public final class JobEnd {
    private final Wire.WaitJobResponse wire;

    /** The end of a job. */
    public enum Outcome {
        DONE,
        DEAD,
        CANCELED,
        /** The job never existed, or the queue no longer has its outcome. */
        UNKNOWN
    }

    JobEnd(Wire.WaitJobResponse wire) {
        this.wire = wire;
    }

    /** Returns the job's ID, or 0 if no job is known to have had the deduplication ID. */
    public long id() {
        return wire.jobId;
    }

    /** Returns how it has ended. */
    public Outcome outcome() {
        return wire.outcome == Wire.JobOutcome.UNSPECIFIED ? Outcome.UNKNOWN : Outcome.valueOf(wire.outcome.name());
    }

    /** Returns the last error of a dead job, or the reason of a cancellation. */
    public String error() {
        return wire.error;
    }

    /** Returns {@link Reason#RESULT_DROPPED} or {@link Reason#RESULT_EXPIRED} if the result is lost. */
    public Optional<Reason> resultLoss() {
        return switch (wire.resultLoss) {
            case UNSPECIFIED -> Optional.empty();
            case DROPPED -> Optional.of(Reason.RESULT_DROPPED);
            case EXPIRED -> Optional.of(Reason.RESULT_EXPIRED);
        };
    }

    /** Returns the result as UTF-8 text, which is empty if there was none. It throws if the result is lost. */
    public String resultText() {
        return Values.text(result());
    }

    /** Like {@link #resultText}, but returns bytes. */
    public byte[] resultBytes() {
        return Values.bytes(result());
    }

    private Wire.@Nullable Value result() {
        resultLoss().ifPresent(loss -> {
            String why = loss == Reason.RESULT_DROPPED
                    ? " was dropped at a disk limit or size quota; free space before a rerun"
                    : " has expired; read results sooner, or retain jobs for longer";
            throw Errors.of(loss, "the result of job " + id() + why);
        });
        return wire.job == null ? null : wire.job.result;
    }

    @Override
    public String toString() {
        return "job " + id() + ": " + outcome();
    }
}
