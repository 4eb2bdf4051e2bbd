package io.github.conclavehq.conclave;

/** Makes a job dead without further attempts. A handler throws it or returns it. */
public final class Bury extends RuntimeException {
    /** Buries the job with a reason. */
    public Bury(String reason) {
        super(reason);
    }

    /** Buries the job with a reason, and the exception that shows why a retry cannot succeed. */
    public Bury(String reason, Throwable cause) {
        super(reason, cause);
    }
}
