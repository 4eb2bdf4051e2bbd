package io.github.conclavehq.conclave.internal.queue;

import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Values;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.NavigableSet;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * Decides how many jobs a worker claims ahead, and keeps them until a handler is free. The rules are those of "Claiming
 * ahead" in the client protocol. The lock of {@link Acks} protects it.
 */
final class Ahead {
    /** How long a job may wait for a handler. It is returned before its claim would be confirmed. */
    private static final double MAX_WAIT_MS = 200;
    /** Caps the time of an ack in the estimate, so that slower handlers never claim ahead. */
    private static final double MAX_TRIP_MS = 40;
    /** How long after the latest claim a waiting job may start. A more urgent one may have been enqueued since. */
    private static final double MAX_CLAIM_AGE_MS = 40;

    private static final int MAX_BYTES = 1 << 20;
    private static final Comparator<Waiting> ORDER =
            Comparator.<Waiting>comparingInt(job -> -job.claim().job.priority).thenComparingLong(Waiting::number);

    /** Whether the response to the latest claim has allowed it. */
    boolean allowed;
    /** When that response arrived. */
    double claimedMs;
    /** The number of jobs that the requests in flight claim ahead. */
    int requested;

    private final int concurrency;
    private final NavigableSet<Waiting> byPriority = new TreeSet<>(ORDER);
    private final Set<Waiting> byArrival = new LinkedHashSet<>();
    private long count;
    private long bytes;
    /** The moving averages of the time of a handler, and of an ack. */
    private double tookMs, tripMs;

    private record Waiting(Claim claim, long number, double arrived, int bytes) {}

    Ahead(int concurrency) {
        this.concurrency = concurrency;
    }

    private static double averaged(double average, double sample) {
        return average == 0 ? Math.max(sample, 1e-6) : average + (sample - average) / 8;
    }

    void recordHandler(double ms) {
        tookMs = averaged(tookMs, ms);
    }

    void recordTrip(double ms) {
        tripMs = averaged(tripMs, Math.min(ms, MAX_TRIP_MS));
    }

    /** Returns how many claims without a slot keep the handlers busy during an ack. */
    int wanted() {
        if (!allowed || tookMs >= tripMs || bytes > MAX_BYTES) {
            return 0;
        }
        return (int) Math.min(1.5 * concurrency * tripMs / tookMs, Claim.MAX_JOBS_PER_CALL);
    }

    int size() {
        return byArrival.size();
    }

    void add(Claim claim) {
        Waiting job = new Waiting(claim, count++, Time.ms(), Values.bytes(claim.job.body).length);
        byPriority.add(job);
        byArrival.add(job);
        bytes += job.bytes();
    }

    /** Removes the next job whose claim is still held. */
    @Nullable
    Claim take() {
        for (Waiting job = byPriority.pollFirst(); job != null; job = byPriority.pollFirst()) {
            byArrival.remove(job);
            bytes -= job.bytes();
            if (job.claim().grant.held()) {
                return job.claim();
            }
        }
        return null;
    }

    /** Returns the time until a job has waited too long. */
    double leftMs() {
        return byArrival.isEmpty() ? Time.FOREVER : byArrival.iterator().next().arrived() + MAX_WAIT_MS - Time.ms();
    }

    /** Reports whether a job has waited too long, which makes the handlers count as slow, or the claims have stopped. */
    boolean turnedSlow() {
        boolean overdue = leftMs() <= 0;
        tookMs = overdue ? MAX_WAIT_MS : tookMs;
        return overdue || (requested == 0 && Time.ms() - claimedMs >= MAX_CLAIM_AGE_MS);
    }
}
