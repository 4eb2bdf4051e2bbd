package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * The names that a session uses. A name stays in use until its release or cancellation is confirmed, because a new
 * request would find the old grant, and a late cancellation would remove it.
 */
public final class Seats {
    private final Map<String, List<Seat>> taken = new HashMap<>();
    private int count;
    private double idleSince = Time.ms();
    private boolean retired;

    /** One request and its grant. Only requests for shared holds can have the same name. */
    public final class Seat implements AutoCloseable {
        public final CompletableFuture<@Nullable Void> freed = new CompletableFuture<>();
        public final String name;
        private final List<String> names;
        private final boolean shared;
        volatile boolean granted;
        /** Set while its release or cancellation is in progress. */
        public volatile boolean leaving;

        private Seat(List<String> names, boolean shared) {
            this.names = names;
            name = String.join(" and ", names);
            this.shared = shared;
        }

        @Override
        public void close() {
            free(this);
            freed.complete(null);
        }
    }

    /** Takes a seat in a session that many callers share, unless the name is in use or the session is full. */
    public synchronized @Nullable Seat tryTake(List<String> names, boolean shared) {
        return retired || count >= Grants.MAX_CHECKED || conflict(names, shared) != null ? null : add(names, shared);
    }

    /** Takes a seat, after any cleanup of an earlier request. */
    public Seat take(List<String> names, boolean shared, Signal signal) {
        while (true) {
            signal.check();
            Seat other;
            synchronized (this) {
                other = conflict(names, shared);
                if (other == null) {
                    return add(names, shared);
                }
            }
            if (!other.leaving) {
                String message = "this session already uses " + other.name + "; give each thread its own, or none";
                throw Errors.of(other.granted ? Reason.ALREADY_HELD : Reason.ALREADY_WAITING, message);
            }
            signal.await(other.freed, Time.FOREVER);
        }
    }

    private @Nullable Seat conflict(List<String> names, boolean shared) {
        for (String name : names) {
            List<Seat> seats = taken.get(name);
            if (seats != null && !(shared && seats.get(0).shared)) {
                return seats.get(0);
            }
        }
        return null;
    }

    private Seat add(List<String> names, boolean shared) {
        Seat seat = new Seat(names, shared);
        names.forEach(name ->
                taken.computeIfAbsent(name, absent -> new ArrayList<>(1)).add(seat));
        count += names.size();
        return seat;
    }

    private synchronized void free(Seat seat) {
        for (String name : seat.names) {
            List<Seat> seats = taken.get(name);
            if (seats != null && seats.remove(seat)) {
                count--;
                idleSince = Time.ms();
                if (seats.isEmpty()) {
                    taken.remove(name);
                }
            }
        }
    }

    /** Makes {@link #tryTake} fail from now on. */
    synchronized void retire() {
        retired = true;
    }

    /** Retires the session if it has had no seats for a time, and reports that. */
    synchronized boolean retireIfIdle(double ms) {
        boolean idle = count == 0 && Time.ms() - idleSince >= ms;
        retired |= idle;
        return idle;
    }

    /** Completes when the seats that are taken now are free. */
    public synchronized CompletableFuture<Void> freed() {
        return Threads.all(taken.values().stream()
                .flatMap(List::stream)
                .map(seat -> seat.freed)
                .toList());
    }
}
