package io.github.conclavehq.conclave;

import org.jspecify.annotations.Nullable;

/** A lock, a term, a rate limit or the end of a job was not available in time. */
public final class BusyException extends ConclaveException {
    BusyException(Reason reason, String message, @Nullable Throwable cause) {
        super(reason, message, cause);
    }
}
