package io.github.conclavehq.conclave;

import org.jspecify.annotations.Nullable;

/** The credentials are wrong, or the user lacks a permission. */
public final class AuthException extends ConclaveException {
    AuthException(Reason reason, String message, @Nullable Throwable cause) {
        super(reason, message, cause);
    }
}
