package io.github.conclavehq.conclave;

/** The state of a job. */
public final class JobInfo {
    private final Wire.Job wire;

    /** Where a job is in its queue. */
    public enum State {
        /** A state that this client does not know. */
        UNSPECIFIED,
        READY,
        DELAYED,
        BLOCKED,
        CLAIMED,
        DEAD,
        DONE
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

    /** Returns the number of attempts so far. */
    public int attempt() {
        return wire.attempt;
    }

    /** Returns what its handler has last passed to {@link Job#progress}. */
    public String note() {
        return wire.note;
    }

    /** Returns the stack trace of its last failed attempt. */
    public String stack() {
        return wire.stack;
    }
}
