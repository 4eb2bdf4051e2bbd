package io.github.conclavehq.conclave.internal.util;

import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;

/** Pauses that grow from 25 ms to 1 s, with jitter. */
public final class Backoff {
    private final AtomicInteger failures = new AtomicInteger();

    /** Counts a failure, and returns the pause after it. The first {@code free} failures have none. */
    public double next(int free) {
        int step = failures.getAndIncrement() - free;
        if (step < 0) {
            return 0;
        }
        return Math.min(25 * Math.pow(2, step), 1000)
                * ThreadLocalRandom.current().nextDouble(0.75, 1);
    }

    public int failures() {
        return failures.get();
    }

    public void reset() {
        failures.set(0);
    }
}
