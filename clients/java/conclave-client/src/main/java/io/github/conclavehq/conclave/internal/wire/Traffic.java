package io.github.conclavehq.conclave.internal.wire;

/** The kinds of requests. None waits for a connection that another kind uses. */
public enum Traffic {
    CALL,
    /** A blocking call or a stream. Its caller resumes it after any interruption. */
    WAIT,
    /** Keeps a session or a claim alive. Only the client's own threads send it. */
    RENEWAL
}
