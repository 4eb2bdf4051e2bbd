package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Instant;
import java.util.Map;

/** A job as its queue stores it. */
public final class JobInfo {
    private final Wire.Job wire;

    /** The state of a job. */
    public enum State {
        READY,
        DELAYED,
        /** An earlier job of its group is unfinished. */
        BLOCKED,
        CLAIMED,
        DEAD,
        DONE;

        Wire.JobState toWire() {
            return Wire.JobState.valueOf(name());
        }
    }

    JobInfo(Wire.Job wire) {
        this.wire = wire;
    }

    /** Returns its ID. */
    public long id() {
        return wire.jobId;
    }

    /** Returns its state. */
    public State state() {
        return State.valueOf(wire.state.name());
    }

    /** Returns its body as UTF-8 text. */
    public String text() {
        return Values.text(wire.body);
    }

    /** Returns a copy of its body. */
    public byte[] bytes() {
        return Values.bytes(wire.body);
    }

    /** Returns its headers. */
    public Map<String, String> headers() {
        return Job.visible(wire.headers);
    }

    /** Returns its group, or an empty text. */
    public String group() {
        return wire.group;
    }

    /** Returns its lane, or an empty text. */
    public String lane() {
        return wire.lane;
    }

    /** Returns the number of its attempts so far. */
    public int attempt() {
        return wire.attempt;
    }

    /** Returns when it was enqueued. */
    public Instant enqueued() {
        return wire.enqueued;
    }

    /** Returns the last note of {@link Job#progress}. */
    public String note() {
        return wire.note;
    }

    /** Returns why its last attempt has ended, or an empty text. */
    public String error() {
        Wire.JobAttempt last =
                wire.history.isEmpty() ? new Wire.JobAttempt() : wire.history.get(wire.history.size() - 1);
        return last.reason.isEmpty() ? last.outcome : last.reason;
    }

    @Override
    public String toString() {
        return "job " + id() + ": " + state();
    }
}
