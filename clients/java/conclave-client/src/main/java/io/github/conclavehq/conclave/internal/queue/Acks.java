package io.github.conclavehq.conclave.internal.queue;

import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Acks a worker's jobs in batches, and gives its slots the jobs that are claimed with them. A slot whose handler has
 * ended takes a job that was claimed ahead, or else is idle until the next request claims one for it.
 */
public final class Acks {
    private static final int MAX_ACKS = 100;
    /** An ack with a longer result is sent alone, so that no batch exceeds the size of a request. */
    private static final int MAX_RESULT_LENGTH = 1024;
    /** How long an ack waits for an earlier request. Its claim is no longer extended. */
    private static final double MAX_WAIT_MS = 10;
    /** How many threads return the jobs that have waited. */
    private static final int MAX_RETURNING = 64;

    /** Aborts when the worker stops. */
    private final Signal stop;

    private final Transaction transaction;
    /** Runs the handler of a slot that has a job. */
    private final Consumer<Slots.Slot> start;

    private final Slots slots;
    private final Threads threads;
    private final Ahead ahead;
    /** A single handler starts its jobs in order, so no claim may pass another one, or a return. */
    private final boolean ordered;

    private final Deque<Claim> finished = new ArrayDeque<>();
    private final Deque<Slots.Slot> idle = new ArrayDeque<>();
    /** The transactions and the threads that return jobs that are in progress. */
    private int inFlight, returning;
    /** How often waiting jobs were returned. */
    private int returns;
    /** Whether a thread is about to take a batch, and whether the finished jobs have waited long enough. */
    private boolean starting, due;

    private @Nullable Future<?> ackTimer, aheadTimer;

    /** The result of a transaction. If it has failed, its acks may still have succeeded. */
    public record Reply(boolean acked, List<Claim> jobs, boolean allowsAhead) {}

    private record Batch(List<Claim> done, List<Slots.Slot> reserved, int ahead, int returns) {}

    /** Acks jobs, and claims others for the slots and ahead of them. */
    public interface Transaction {
        Reply ackAndClaim(List<Claim> done, int slots, int ahead);
    }

    public Acks(
            Threads threads,
            Signal stop,
            Slots slots,
            int concurrency,
            Transaction transaction,
            Consumer<Slots.Slot> start) {
        this.threads = threads;
        this.stop = stop;
        this.transaction = transaction;
        this.start = start;
        this.slots = slots;
        ahead = new Ahead(concurrency);
        ordered = concurrency == 1;
    }

    public synchronized void recordHandler(double ms) {
        ahead.recordHandler(ms);
    }

    /** Takes over a job that needs its ack, and reports whether the slot has another. If not, it takes that over too. */
    public synchronized boolean next(Slots.Slot slot, @Nullable Claim done) {
        if (done != null) {
            finished.add(done);
        }
        boolean filled = fill(slot);
        if (!filled) {
            idle.add(slot);
        }
        advance();
        return filled;
    }

    private boolean fill(Slots.Slot slot) {
        returnUnwanted();
        Claim waiting = ahead.take();
        if (waiting != null) {
            slot.claim = waiting;
        }
        return waiting != null;
    }

    /** Counts the claims that have no slot. */
    private int extra() {
        return ahead.requested + ahead.size() + finished.size();
    }

    /** Starts whatever is due. Each change of state ends with it. */
    public synchronized void advance() {
        returnUnwanted();
        if (ahead.size() > 0 && aheadTimer == null) {
            aheadTimer = threads.after(ahead.leftMs(), this::aheadTimerFired);
        }
        if (!finished.isEmpty() && !starting && !(ordered && inFlight + returning > 0)) {
            boolean urgent = ahead.wanted() > 0 && (!idle.isEmpty() || finished.size() >= extra() / 4);
            if (inFlight == 0 || due || urgent || finished.size() >= MAX_ACKS) {
                threads.run(this::send);
                starting = true;
                inFlight++;
            } else if (ackTimer == null) {
                ackTimer = threads.after(MAX_WAIT_MS, this::ackTimerFired);
            }
        }
        // Otherwise, jobs could arrive ahead with no slot to run them.
        while (extra() == 0 && !idle.isEmpty() && !(ordered && returning > 0)) {
            slots.vacate(idle.remove());
        }
        notifyAll();
    }

    private synchronized void aheadTimerFired() {
        aheadTimer = null;
        advance();
    }

    private synchronized void ackTimerFired() {
        ackTimer = null;
        due = !finished.isEmpty();
        advance();
    }

    private void returnUnwanted() {
        if (ahead.size() > 0 && (stop.aborted() || !ahead.allowed || ahead.turnedSlow())) {
            returns++;
            Queue<Claim> unwanted = new ConcurrentLinkedQueue<>();
            for (Claim claim = ahead.take(); claim != null; claim = ahead.take()) {
                unwanted.add(claim);
            }
            for (int i = Math.min(unwanted.size(), MAX_RETURNING); i > 0; i--) {
                threads.run(() -> giveBack(unwanted));
                returning++;
            }
        }
    }

    private void giveBack(Queue<Claim> unwanted) {
        for (Claim claim = unwanted.poll(); claim != null; claim = unwanted.poll()) {
            if (claim.end()) {
                claim.report(Claim.giveBack(claim.grant.key).reason("no handler became free"));
            }
        }
        synchronized (this) {
            returning--;
            advance();
        }
    }

    private synchronized Batch takeBatch() {
        List<Claim> done = new ArrayList<>(List.of(finished.remove()));
        while (!finished.isEmpty() && done.size() < MAX_ACKS && fitTogether(done.get(0), finished.element())) {
            done.add(finished.remove());
        }
        // A return may have begun since this thread was started.
        int limit = stop.aborted() || (ordered && returning > 0) ? 0 : Claim.MAX_JOBS_PER_CALL;
        List<Slots.Slot> reserved = new ArrayList<>();
        while (!idle.isEmpty() && reserved.size() < limit) {
            reserved.add(idle.remove());
        }
        int more = Math.max(0, Math.min(ahead.wanted() - extra(), Math.min(2 * done.size(), limit - reserved.size())));
        ahead.requested += more;
        starting = false;
        due &= !finished.isEmpty();
        Batch batch = new Batch(done, reserved, more, returns);
        advance();
        return batch;
    }

    private static boolean fitTogether(Claim first, Claim other) {
        return first.grant.lease == other.grant.lease && isShort(first.result) && isShort(other.result);
    }

    private static boolean isShort(Wire.@Nullable Value result) {
        return result == null
                || (result.text != null ? result.text.length() : result.bytes.length) <= MAX_RESULT_LENGTH;
    }

    private void send() {
        Batch batch = takeBatch();
        double began = Time.ms();
        Reply reply = transaction.ackAndClaim(batch.done(), batch.reserved().size(), batch.ahead());
        if (!reply.acked()) { // one rejected ack fails all of them
            synchronized (this) {
                ahead.allowed = false;
                advance();
            }
            List<CompletableFuture<Boolean>> acks = batch.done().stream()
                    .map(claim -> threads.supply(claim::reportAck))
                    .toList();
            Threads.join(Threads.all(acks), Time.FOREVER);
        }
        distribute(batch, reply, Time.ms() - began).forEach(start);
        batch.done().forEach(claim -> claim.listener.acked());
        synchronized (this) {
            inFlight--;
            due = !finished.isEmpty();
            advance();
        }
    }

    /** Returns the slots that now have a job. */
    private synchronized List<Slots.Slot> distribute(Batch batch, Reply reply, double tripMs) {
        if (reply.acked()) {
            ahead.recordTrip(tripMs);
            if (batch.reserved().size() + batch.ahead() > 0) {
                // Its jobs must not pass those that were returned meanwhile.
                ahead.allowed = reply.allowsAhead() && batch.returns() == returns;
                ahead.claimedMs = Time.ms();
            }
        }
        ahead.requested -= batch.ahead();
        List<Slots.Slot> filled = new ArrayList<>();
        Iterator<Claim> jobs = reply.jobs().iterator();
        for (Slots.Slot slot : batch.reserved()) {
            if (jobs.hasNext()) {
                slot.claim = jobs.next();
                filled.add(slot);
            } else {
                idle.add(slot);
            }
        }
        jobs.forEachRemaining(ahead::add);
        while (!idle.isEmpty() && fill(idle.element())) {
            filled.add(idle.remove());
        }
        advance();
        return filled;
    }

    /** Waits until no ack is outstanding, and all waiting jobs have been returned. */
    public synchronized void awaitSettled(double deadline) {
        Threads.uninterruptibly(() -> {
            while (inFlight + returning + finished.size() > 0 && Time.ms() < deadline) {
                wait((long) Math.max(1, deadline - Time.ms()));
            }
            return true;
        });
    }
}
