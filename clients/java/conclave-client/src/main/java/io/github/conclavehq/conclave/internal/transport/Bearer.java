package io.github.conclavehq.conclave.internal.transport;

import io.github.conclavehq.conclave.internal.error.Signal;

/** The token of one attempt. It is empty if the client does not log in. */
public interface Bearer {
    Bearer NONE = () -> "";

    String token();

    /** Switches to the client's newest token, and returns it. It waits for a login until the signal aborts. */
    default String refresh(Signal signal) {
        return token();
    }
}
