package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * The requests, grants and instances that keep a session in use, until their release or cancellation is confirmed. Some
 * need a name for themselves: an instance, a party of a barrier, and any request in a session of the application.
 */
public final class Seats {
    /** The seat of a grant that needs none. */
    public static final Seat NONE = new Seats().new Seat(List.of(), true);

    private final Set<Seat> open = new HashSet<>();
    private final Map<String, List<Seat>> taken = new HashMap<>();
    private double idleSince = Time.ms();
    private boolean retired;

    /** One request and its grant. Only requests for shared holds can have the same name. */
    public final class Seat implements AutoCloseable {
        public final CompletableFuture<@Nullable Void> freed = new CompletableFuture<>();
        private final List<String> names;
        private final boolean shared;
        volatile boolean granted;
        /** Set while its release or cancellation is in progress. */
        public volatile boolean leaving;

        private Seat(List<String> names, boolean shared) {
            this.names = names;
            this.shared = shared;
        }

        @Override
        public void close() {
            free(this);
            freed.complete(null);
        }
    }

    /** Takes a seat in a session that many callers share, unless one of the names is in use. */
    synchronized @Nullable Seat tryTake(List<String> names) {
        return retired || conflict(names, false) != null ? null : add(names, false);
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
                String message = "this session already uses " + String.join(" and ", other.names)
                        + "; give each thread its own, or none";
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
        open.add(seat);
        return seat;
    }

    private synchronized void free(Seat seat) {
        if (open.remove(seat)) {
            idleSince = Time.ms();
            seat.names.forEach(name -> taken.computeIfPresent(
                    name, (same, seats) -> seats.remove(seat) && seats.isEmpty() ? null : seats));
        }
    }

    /** Makes {@link #tryTake} fail from now on. */
    synchronized void retire() {
        retired = true;
    }

    /** Retires the session if it has had no seats for a time, and reports that. */
    synchronized boolean retireIfIdle(double ms) {
        boolean idle = open.isEmpty() && Time.ms() - idleSince >= ms;
        retired |= idle;
        return idle;
    }

    /** Completes when the seats that are taken now are free. */
    public synchronized CompletableFuture<Void> freed() {
        return Threads.all(open.stream().map(seat -> seat.freed).toList());
    }
}
