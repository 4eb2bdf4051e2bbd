package io.github.conclavehq.conclave.internal.error;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.OutcomeUnknownException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.UnavailableException;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/** Creates and classifies errors. */
public final class Errors {
    private static final ExceptionAccess ACCESS = ExceptionAccess.get();

    /** The reason of a signal for a normal end. It is shared, because a stack trace would be costly. */
    public static final ConclaveException RELEASED = of(Reason.RELEASED, "the grant has been released");

    private Errors() {}

    public static ConclaveException of(Reason reason, String message) {
        return of(reason, message, null);
    }

    public static ConclaveException of(Reason reason, String message, @Nullable Throwable cause) {
        return ACCESS.create(reason, message, cause);
    }

    /** Returns the details that the server has sent with an error, or null for an error of the client. */
    public static Wire.@Nullable ErrorInfo info(ConclaveException error) {
        return ACCESS.info(error);
    }

    public static void setInfo(ConclaveException error, Wire.@Nullable ErrorInfo info) {
        ACCESS.setInfo(error, info);
    }

    public static boolean is(ConclaveException error, Reason... reasons) {
        return Arrays.asList(reasons).contains(error.reason());
    }

    public static ConclaveException copy(ConclaveException error) {
        return withMessage(error, error.getMessage());
    }

    /** Returns a copy that names its lock, election or queue, and the holder if the server has named one. */
    public static ConclaveException about(ConclaveException error, Object subject) {
        String text = error.getMessage();
        String message = text.contains(subject.toString()) ? text : subject + ": " + text;
        Wire.ErrorInfo info = info(error);
        String holder = info == null || info.holder == null ? "" : info.holder.identity;
        boolean complete = holder.isEmpty() || message.endsWith("; held by " + holder);
        return withMessage(error, complete ? message : message + "; held by " + holder);
    }

    private static ConclaveException withMessage(ConclaveException error, String message) {
        ConclaveException copy = of(error.reason(), message, error.getCause());
        setInfo(copy, info(error));
        return copy;
    }

    public static ConclaveException interrupted() {
        return of(Reason.INTERRUPTED, "the thread was interrupted");
    }

    public static ConclaveException timedOut() {
        return of(Reason.UNAVAILABLE, "timed out");
    }

    public static ConclaveException outcomeUnknown(ConclaveException cause) {
        String message = "the request may or may not have taken effect (" + cause.getMessage() + ")";
        return of(Reason.OUTCOME_UNKNOWN, message + "; read the state before repeating it", cause);
    }

    /** Returns what has ended a call whose outcome is unknown, and any other error as it is. */
    public static ConclaveException behind(ConclaveException error) {
        return is(error, Reason.OUTCOME_UNKNOWN) && error.getCause() instanceof ConclaveException cause ? cause : error;
    }

    /** Reports whether an error says nothing about a request, because no response has arrived. */
    public static boolean isOutage(ConclaveException error) {
        return error instanceof UnavailableException || error instanceof OutcomeUnknownException;
    }

    /** Reports whether a long-running loop should pause and continue. */
    public static boolean isTransient(ConclaveException error) {
        return isOutage(error)
                || error instanceof LostException
                || is(error, Reason.LEASE_NOT_FOUND, Reason.WAIT_CANCELED)
                || is(error, Reason.NO_SPACE, Reason.QUOTA_EXCEEDED, Reason.TOO_MANY);
    }

    /** Reports whether the server has rejected a request because its grant had ended. */
    public static boolean isGone(ConclaveException error) {
        return is(error, Reason.NOT_HELD, Reason.STALE_TOKEN, Reason.NO_LEADER, Reason.STALE_RECEIPT)
                || is(error, Reason.JOB_NOT_FOUND, Reason.QUEUE_NOT_FOUND, Reason.WRONG_STATE);
    }

    public static String describe(Throwable error) {
        return error.getMessage() == null ? error.toString() : error.getMessage();
    }
}
