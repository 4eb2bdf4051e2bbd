package io.github.conclavehq.conclave.internal.util;

import java.time.Duration;
import java.util.Objects;

/** Validates the application's arguments. */
public final class Args {
    public static final long DAY_MS = 86_400_000;
    public static final long YEAR_MS = 366 * DAY_MS;

    private Args() {}

    public static void require(boolean valid, String problem) {
        if (!valid) {
            throw new IllegalArgumentException(problem);
        }
    }

    public static String name(String what, String name) {
        if (Objects.requireNonNull(name, what).isEmpty()) {
            throw new IllegalArgumentException(what + " must not be empty");
        }
        return name;
    }

    /** Returns a duration in milliseconds, which must be within a range. */
    public static long millis(String what, Duration value, long min, long max) {
        Objects.requireNonNull(value, what);
        if (value.compareTo(Duration.ofMillis(min)) < 0 || value.compareTo(Duration.ofMillis(max)) > 0) {
            throw new IllegalArgumentException(what + " must be from " + min + " to " + max + " ms, not " + value);
        }
        return value.plusNanos(999_999).toMillis();
    }

    /** Returns a timeout in milliseconds. More than a year is no limit. */
    public static double timeout(Duration value) {
        require(!value.isNegative(), "a timeout must not be negative");
        return value.toDays() > 366 ? Time.FOREVER : value.plusNanos(999_999).toMillis();
    }

    public static int count(String what, int value, int max) {
        require(value >= 1 && value <= max, what + " must be from 1 to " + max + ", not " + value);
        return value;
    }
}
