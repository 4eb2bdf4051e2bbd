package io.github.conclavehq.conclave;

import org.jspecify.annotations.Nullable;

/** A session, hold, term or claim was lost. If a block has failed after the loss, its exception is the cause. */
public final class LostException extends ConclaveException {
    private volatile boolean completed;
    private transient volatile @Nullable Object result;

    LostException(Reason reason, String message, @Nullable Throwable cause) {
        super(reason, message, cause);
    }

    /** Reports whether the block ran to its end. If so, do not run it again. */
    public boolean completed() {
        return completed;
    }

    /** Returns what a completed block has returned. */
    public @Nullable Object result() {
        return result;
    }

    void complete(@Nullable Object value) {
        super.leftBlock();
        completed = true;
        result = value;
    }

    @Override
    void leftBlock() {
        super.leftBlock();
        completed = false; // only an inner block has run to its end
        result = null;
    }
}
