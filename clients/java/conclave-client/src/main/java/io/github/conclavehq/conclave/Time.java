package io.github.conclavehq.conclave;

import java.time.Duration;

/** A point in time on two clocks, because the monotonic one may stop while the machine is suspended. */
record Time(long nanos, long wallMs) {
    /** Internal times are milliseconds in a double, so that this one takes part in arithmetic. */
    static final double FOREVER = Double.POSITIVE_INFINITY;

    static Time now() {
        return new Time(System.nanoTime(), System.currentTimeMillis());
    }

    /** Reads the monotonic clock, for timeouts on which no hold depends. */
    static double ms() {
        return System.nanoTime() / 1e6;
    }

    static Duration duration(double ms) {
        return Duration.ofMillis((long) Math.ceil(ms));
    }

    double ageMs() {
        return Math.max((System.nanoTime() - nanos) / 1e6, (double) (System.currentTimeMillis() - wallMs));
    }
}
