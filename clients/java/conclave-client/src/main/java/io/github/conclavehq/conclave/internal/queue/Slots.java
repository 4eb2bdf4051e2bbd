package io.github.conclavehq.conclave.internal.queue;

import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/** Counts the handlers of a worker. */
public final class Slots {
    /** How many handlers may be abandoned whatever the concurrency. */
    private static final int MIN_ABANDONED = 10;

    private final int concurrency;
    private final Set<Slot> busy = new HashSet<>();
    private int abandoned;
    private CompletableFuture<@Nullable Void> vacated = new CompletableFuture<>();

    /** A thread for jobs, and the one that it has now. */
    public static final class Slot {
        public volatile Claim claim;

        Slot(Claim claim) {
            this.claim = claim;
        }
    }

    public Slots(int concurrency) {
        this.concurrency = concurrency;
    }

    public synchronized int free() {
        return concurrency - busy.size();
    }

    public synchronized List<Slot> busy() {
        return List.copyOf(busy);
    }

    public synchronized Slot fill(Claim claim) {
        Slot slot = new Slot(claim);
        busy.add(slot);
        return slot;
    }

    public synchronized void vacate(Slot slot) {
        busy.remove(slot);
        vacated.complete(null);
        vacated = new CompletableFuture<>();
    }

    /** Changes the number of abandoned handlers, and reports whether there are too many. */
    public synchronized boolean countAbandoned(int change) {
        abandoned += change;
        return abandoned > Math.max(concurrency, MIN_ABANDONED);
    }

    /** Waits until some slots are free, a time has passed or a signal aborts. */
    public void awaitFree(int count, double timeoutMs, Signal signal) {
        double deadline = Time.ms() + timeoutMs;
        CompletableFuture<?> changed;
        do {
            synchronized (this) {
                if (free() >= count) {
                    return;
                }
                changed = vacated;
            }
        } while (signal.await(changed, deadline - Time.ms()));
    }
}
