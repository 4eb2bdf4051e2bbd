package io.github.conclavehq.conclave.sql;

import java.sql.SQLNonTransientException;

/** The database has a token of another namespace or cluster. The message has the statement that resets its row. */
public final class FenceOriginException extends SQLNonTransientException {
    FenceOriginException(String message) {
        super(message, Fence.INVALID_STATE);
    }
}
