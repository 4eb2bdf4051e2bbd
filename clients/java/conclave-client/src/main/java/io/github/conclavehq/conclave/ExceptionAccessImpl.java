package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.ExceptionAccess;
import io.github.conclavehq.conclave.internal.wire.Wire;
import org.jspecify.annotations.Nullable;

/** Creates the exception that belongs to a reason, for the internal packages. */
final class ExceptionAccessImpl extends ExceptionAccess {
    @Override
    protected ConclaveException create(Reason reason, String message, @Nullable Throwable cause) {
        return switch (reason) {
            case UNAVAILABLE, NO_QUORUM, SHUTTING_DOWN, OVERLOADED -> new UnavailableException(reason, message, cause);
            case OUTCOME_UNKNOWN, STALE_REQUEST -> new OutcomeUnknownException(reason, message, cause);
            case LOST,
                    BROKEN,
                    TIME_LIMIT,
                    SESSION_LOST,
                    SESSION_EXPIRED,
                    GUARD_FAILED,
                    STALE_TOKEN,
                    STALE_RECEIPT,
                    NOT_HELD -> new LostException(reason, message, cause);
            case HELD, LOCK_DELAY, WAIT_TIMEOUT, DEADLOCK, RATE_LIMITED -> new BusyException(reason, message, cause);
            case UNAUTHENTICATED, PERMISSION_DENIED, NOT_OWNER -> new AuthException(reason, message, cause);
            default -> new ConclaveException(reason, message, cause);
        };
    }

    @Override
    protected Wire.@Nullable ErrorInfo info(ConclaveException error) {
        return error.info;
    }

    @Override
    protected void setInfo(ConclaveException error, Wire.@Nullable ErrorInfo info) {
        error.info = info;
    }
}
