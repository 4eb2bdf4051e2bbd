package io.github.conclavehq.conclave.sql;

import java.sql.SQLNonTransientException;

/** The hold or term has ended, so the transaction does not commit. The cause is the client's error. */
public final class StaleFenceException extends SQLNonTransientException {
    StaleFenceException(String message, Throwable cause) {
        super(message, Fence.INVALID_STATE, cause);
    }
}
