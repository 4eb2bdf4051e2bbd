package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.util.Args;
import java.time.Duration;

/** Returns a job to its queue without using an attempt. A handler throws it or returns it. */
public final class Postpone extends RuntimeException {
    final Duration delay;

    /** Makes the job ready again after a time. */
    public Postpone(Duration delay) {
        super("postponed by its handler", null, false, false);
        this.delay = Duration.ofMillis(Args.millis("the delay", delay, 0, Args.YEAR_MS));
    }
}
