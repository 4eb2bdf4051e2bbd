package io.github.conclavehq.conclave;

import org.jspecify.annotations.Nullable;

/** No node could serve the request in time. The request had no effect, but see {@link #ran}. */
public final class UnavailableException extends ConclaveException {
    UnavailableException(Reason reason, String message, @Nullable Throwable cause) {
        super(reason, message, cause);
    }
}
