package io.github.conclavehq.conclave;

import org.jspecify.annotations.Nullable;

/** Creates and classifies errors. */
final class Errors {
    /** The reason of a signal for a normal end. It is shared, because a stack trace would be costly. */
    static final ConclaveException RELEASED = of(Reason.RELEASED, "the grant has been released");

    private Errors() {}

    static ConclaveException of(Reason reason, String message) {
        return of(reason, message, null);
    }

    static ConclaveException of(Reason reason, String message, @Nullable Throwable cause) {
        return switch (reason) {
            case UNAVAILABLE, NO_QUORUM, SHUTTING_DOWN, OVERLOADED -> new UnavailableException(reason, message, cause);
            case OUTCOME_UNKNOWN, STALE_REQUEST -> new OutcomeUnknownException(reason, message, cause);
            case LOST, BROKEN, SESSION_LOST, SESSION_EXPIRED, GUARD_FAILED, STALE_TOKEN, STALE_RECEIPT, NOT_HELD ->
                new LostException(reason, message, cause);
            case HELD, LOCK_DELAY, WAIT_TIMEOUT, DEADLOCK, RATE_LIMITED -> new BusyException(reason, message, cause);
            case UNAUTHENTICATED, PERMISSION_DENIED, NOT_OWNER -> new AuthException(reason, message, cause);
            default -> new ConclaveException(reason, message, cause);
        };
    }

    static ConclaveException interrupted() {
        return of(Reason.INTERRUPTED, "the thread was interrupted");
    }

    static ConclaveException timedOut() {
        return of(Reason.UNAVAILABLE, "timed out");
    }

    static ConclaveException outcomeUnknown(ConclaveException cause) {
        String message = "the request may or may not have taken effect (" + cause.getMessage() + ")";
        return of(Reason.OUTCOME_UNKNOWN, message + "; read the state before repeating it", cause);
    }

    /** Returns what has ended a call whose outcome is unknown, and any other error as it is. */
    static ConclaveException behind(ConclaveException error) {
        return error.is(Reason.OUTCOME_UNKNOWN) && error.getCause() instanceof ConclaveException cause ? cause : error;
    }

    /** Reports whether an error says nothing about a request, because no response has arrived. */
    static boolean isOutage(ConclaveException error) {
        return error instanceof UnavailableException || error instanceof OutcomeUnknownException;
    }

    /** Reports whether a long-running loop should pause and continue. */
    static boolean isTransient(ConclaveException error) {
        return isOutage(error)
                || error instanceof LostException
                || error.is(Reason.LEASE_NOT_FOUND, Reason.WAIT_CANCELED)
                || error.is(Reason.NO_SPACE, Reason.QUOTA_EXCEEDED, Reason.TOO_MANY);
    }

    /** Reports whether the server has rejected a request because its grant had ended. */
    static boolean isGone(ConclaveException error) {
        return error.is(Reason.NOT_HELD, Reason.STALE_TOKEN, Reason.NO_LEADER, Reason.STALE_RECEIPT)
                || error.is(Reason.JOB_NOT_FOUND, Reason.QUEUE_NOT_FOUND, Reason.WRONG_STATE);
    }

    static String describe(Throwable error) {
        return error.getMessage() == null ? error.toString() : error.getMessage();
    }
}
