package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/** The hold-until time of a lease or a claim. An expiry is final. */
public final class Deadline {
    /** Timers do not count a suspension, so the clock is read at least this often. */
    private static final double TICK_MS = 1000;

    private final Threads threads;
    private final double ttlMs;
    private final double graceMs;
    private final Runnable onExpiry;
    /** The send time of the last request that was acknowledged. */
    private Time since;
    /** Set while both presence streams are broken. */
    private @Nullable Time disconnected;

    private @Nullable Future<?> timer;
    private boolean expired;
    private boolean stopped;

    /** Each thread that notices the expiry calls {@code onExpiry}, so that none continues before it has an effect. */
    public Deadline(Threads threads, Time since, double ttlMs, double graceMs, Runnable onExpiry) {
        this.threads = threads;
        this.since = since;
        this.ttlMs = ttlMs;
        this.graceMs = graceMs;
        this.onExpiry = onExpiry;
    }

    /** Returns how much earlier than the server the client gives up a lease or a claim. */
    private static double marginMs(double ttlMs) {
        return Math.min(ttlMs / 10, Math.max(1000, ttlMs / 100 + 100));
    }

    /** Returns the part of the margin that remains if the rates of the clocks differ by 1 %. */
    static double slackMs(double ttlMs) {
        return marginMs(ttlMs) - ttlMs / 100;
    }

    public synchronized double leftMs() {
        return Math.min(expiresInMs() - marginMs(ttlMs), graceLeftMs(3.0 / 4));
    }

    /** Returns the time until the application's code must have ended, because a successor may start soon after. */
    public synchronized double stopInMs() {
        return Math.min(expiresInMs() - marginMs(ttlMs) + slackMs(ttlMs) / 2, graceLeftMs(7.0 / 8));
    }

    /** Returns how long after the time to stop a successor can start. */
    synchronized double reserveMs() {
        return Math.min(slackMs(ttlMs) / 2, disconnected == null ? Time.FOREVER : graceMs / 8);
    }

    /** Returns the time until the whole TTL has passed. */
    synchronized double expiresInMs() {
        return ttlMs - since.ageMs();
    }

    private double graceLeftMs(double part) {
        return disconnected == null ? Time.FOREVER : graceMs * part - disconnected.ageMs();
    }

    /** Begins a grace period now, or ends it. After an expiry, that only affects the time to stop. */
    synchronized void setDisconnected(boolean broken) {
        hasExpired();
        disconnected = broken ? Time.now() : null;
        schedule();
    }

    /** Counts from a later request. */
    public synchronized void extend(Time sent) {
        if (!hasExpired() && sent.nanos() - since.nanos() > 0) {
            since = sent;
        }
    }

    /** Reads the clock, and signals the expiry if it is due. */
    public void poll() {
        if (hasExpired()) {
            onExpiry.run();
        }
    }

    private synchronized boolean hasExpired() {
        expired |= !stopped && leftMs() <= 0;
        return expired;
    }

    /** Starts the timer. */
    public synchronized void schedule() {
        Threads.cancel(timer);
        if (!stopped) {
            timer = threads.after(expired ? 0 : Math.min(leftMs(), TICK_MS), this::tick);
        }
    }

    private void tick() {
        if (hasExpired()) {
            onExpiry.run();
        } else {
            schedule();
        }
    }

    public synchronized void stop() {
        stopped = true;
        Threads.cancel(timer);
    }
}
