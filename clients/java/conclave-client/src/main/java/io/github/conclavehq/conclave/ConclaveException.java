package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.ExceptionAccess;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** The base class of the client's errors. An invalid argument causes an {@link IllegalArgumentException} instead. */
public class ConclaveException extends RuntimeException {
    static {
        ExceptionAccess.install(new ExceptionAccessImpl());
    }

    private final Reason reason;
    private volatile boolean ran;
    transient Wire.@Nullable ErrorInfo info;

    ConclaveException(Reason reason, String message, @Nullable Throwable cause) {
        super(message, cause);
        this.reason = reason;
    }

    /** Identifies the error. */
    public Reason reason() {
        return reason;
    }

    /** Reports whether the error comes from a block that had started. If so, a retry may repeat its effects. */
    public boolean ran() {
        return ran;
    }

    /** Returns how long the server asks the caller to wait before a retry, or zero. */
    public Duration retryAfter() {
        return info == null || info.retryAfter == null ? Duration.ZERO : info.retryAfter;
    }

    /** Returns the revision that the server has named, such as that of a compaction, or 0. */
    public long revision() {
        return info == null ? 0 : info.revision;
    }

    /** Records that the error has left a block. */
    void leftBlock() {
        ran = true;
    }
}
