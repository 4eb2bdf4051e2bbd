package io.github.conclavehq.conclave.internal.util;

import java.time.Duration;

/** A point in time on two clocks, because the monotonic one may stop while the machine is suspended. */
public record Time(long nanos, long wallMs) {
    /** Internal times are milliseconds in a double, so that this one takes part in arithmetic. */
    public static final double FOREVER = Double.POSITIVE_INFINITY;

    public static Time now() {
        return new Time(System.nanoTime(), System.currentTimeMillis());
    }

    /** Reads the monotonic clock, for timeouts on which no hold depends. */
    public static double ms() {
        return System.nanoTime() / 1e6;
    }

    public static Duration duration(double ms) {
        return Duration.ofMillis((long) Math.ceil(ms));
    }

    public double ageMs() {
        return Math.max((System.nanoTime() - nanos) / 1e6, (double) (System.currentTimeMillis() - wallMs));
    }
}
