package io.github.conclavehq.conclave;

import java.time.Duration;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/** The base class of the client's errors. An invalid argument causes an {@link IllegalArgumentException} instead. */
public class ConclaveException extends RuntimeException {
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

    boolean is(Reason... reasons) {
        return Arrays.asList(reasons).contains(reason);
    }

    /** Records that the error has left a block. */
    void leftBlock() {
        ran = true;
    }

    ConclaveException copy() {
        return withMessage(getMessage());
    }

    /** Returns a copy that names its lock, election or queue, and the holder if the server has named one. */
    ConclaveException about(Object subject) {
        String message = getMessage().contains(subject.toString()) ? getMessage() : subject + ": " + getMessage();
        String holder = info == null || info.holder == null ? "" : info.holder.identity;
        return withMessage(
                holder.isEmpty() || message.endsWith("; held by " + holder)
                        ? message
                        : message + "; held by " + holder);
    }

    ConclaveException withMessage(String message) {
        ConclaveException copy = Errors.of(reason, message, getCause());
        copy.info = info;
        return copy;
    }
}
