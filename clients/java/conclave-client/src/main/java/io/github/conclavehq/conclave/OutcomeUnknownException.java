package io.github.conclavehq.conclave;

import org.jspecify.annotations.Nullable;

/** A write may or may not have taken effect. Read the state before you repeat it. */
public final class OutcomeUnknownException extends ConclaveException {
    OutcomeUnknownException(Reason reason, String message, @Nullable Throwable cause) {
        super(reason, message, cause);
    }
}
