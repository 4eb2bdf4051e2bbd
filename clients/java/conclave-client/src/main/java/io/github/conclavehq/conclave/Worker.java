package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.queue.Acks;
import io.github.conclavehq.conclave.internal.queue.Claim;
import io.github.conclavehq.conclave.internal.queue.Slots;
import io.github.conclavehq.conclave.internal.session.Acquisition;
import io.github.conclavehq.conclave.internal.session.Blocks;
import io.github.conclavehq.conclave.internal.session.GrantKey;
import io.github.conclavehq.conclave.internal.session.GrantState;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.session.Seats;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Claims the jobs of a queue and runs their handlers. It keeps the JVM alive. When it is stopped, it gives its handlers
 * the grace period, and then signals them. The job of one that ends within 2 s is returned and keeps its attempt, and
 * the other claims expire. Closing the client skips the grace period.
 */
public final class Worker extends Loop {
    private static final double MAX_WAIT_MS = 240_000;
    /** Distinguishes this process from containers that have the same host name and PID. */
    private static final String PROCESS = UUID.randomUUID().toString().substring(24);

    private final WorkerBuilder.Settings settings;
    private final Task<Job, ?, ?> handler;
    private final Slots slots;
    private final Acks acks;
    private final ExecutorService handlers;
    private final AtomicReference<@Nullable Throwable> failure = new AtomicReference<>();
    private @Nullable Lease session;

    Worker(Leases leases, WorkerBuilder.Settings settings, Task<Job, ?, ?> handler) {
        super(leases, "the worker of queue \"" + settings.queue() + "\"");
        this.settings = settings;
        this.handler = handler;
        slots = new Slots(settings.concurrency());
        acks = new Acks(rpc.threads, stop, slots, settings.concurrency(), this::ackAndClaim, this::start);
        handlers = Threads.pool(settings.threads());
    }

    @Override
    @Nullable
    Throwable run() {
        stop.listen(reason -> acks.advance());
        for (Backoff backoff = new Backoff(); !stop.aborted(); ) {
            try {
                slots.awaitFree(1, Time.FOREVER, stop);
                claim();
                backoff.reset();
            } catch (RuntimeException | Error e) {
                if (stop.aborted()) {
                    break;
                } else if (e instanceof ConclaveException own && Errors.isTransient(own)) {
                    rpc.log.warn(this + " could not claim jobs, retrying: " + e.getMessage());
                    stop.pause(backoff.next(0));
                } else {
                    fail(e);
                }
            }
        }
        shutDown();
        return failure.get();
    }

    private void fail(Throwable error) {
        failure.compareAndSet(null, error);
        stop();
    }

    private Lease session() {
        if (session == null || !session.alive()) {
            if (session != null) {
                session.close();
            }
            session = leases.open(settings.session(), stop, rpc.config.timeoutMs());
            session.ofWorker = true;
        }
        return session;
    }

    /** Claims jobs for the free slots. A claim counts from its request, so a long wait would use up its time. */
    private void claim() {
        stop.check();
        Lease lease = session();
        double waitMs =
                Math.min(Math.max(settings.claimMs() / 3.0, 5000), Math.min(settings.claimMs() / 2.0, MAX_WAIT_MS));
        Seats.Seat seat = lease.seats.take(List.of(), false, stop);
        Acquisition.Plan<Wire.ClaimJobsResponse> plan = new Acquisition.Plan<>(
                request(lease, Math.min(slots.free(), Claim.MAX_JOBS_PER_CALL))
                        .waitField(Time.duration(waitMs))
                        .allowEmpty(true),
                true,
                response -> keys(response.jobs),
                response -> false, // the response to a retry omits lost claims
                Claim::giveBack);
        Acquisition.Result<Wire.ClaimJobsResponse> result =
                new Acquisition<>(lease, seat, plan).run(stop, Block::checkGrants);
        seat.close();
        claims(result, result.response().jobs).forEach(claim -> start(slots.fill(claim)));
    }

    private Wire.ClaimJobsRequest request(Lease lease, int max) {
        return new Wire.ClaimJobsRequest()
                .queue(settings.queue())
                .leaseId(lease.id)
                .card(new Wire.Card()
                        .identity(lease.card.identity)
                        .host(lease.card.host)
                        .pid(lease.card.pid)
                        .labels(Map.of("process", PROCESS)))
                .max(max)
                .claimFor(Duration.ofMillis(settings.claimMs()))
                .confirms(true);
    }

    private List<GrantKey> keys(List<Wire.ClaimedJob> jobs) {
        return jobs.stream()
                .map(job -> new GrantKey(Wire.LostKind.CLAIM, settings.queue(), job.receipt, 0, job.jobId))
                .toList();
    }

    private void start(Slots.Slot slot) {
        try {
            handlers.execute(() -> serve(slot));
        } catch (RuntimeException | Error e) { // there is no thread
            fail(e);
            serve(slot);
        }
    }

    /** Runs the slot's job, and then those that wait for a handler. */
    private void serve(Slots.Slot slot) {
        try {
            boolean more;
            do {
                more = process(slot, slot.claim);
            } while (more);
        } catch (RuntimeException | Error e) {
            slot.claim.end();
            slot.claim.listener.lost(e);
            fail(e);
            slots.vacate(slot);
        }
    }

    /** Runs a job, and reports whether its slot has another. */
    private boolean process(Slots.Slot slot, Claim claim) {
        GrantState state = claim.grant;
        Job job = new Job(claim);
        AtomicBoolean decided = new AtomicBoolean(); // by the first of the handler's end and its abandonment
        Ending<?> ending;
        double began;
        try {
            claim.begin();
            stop.check();
            job.loop = this;
            state.signal.listen(reason -> abandonUnlessStopped(slot, job, decided));
            began = Time.ms();
            ending = Ending.run(job, same -> job.observe().around(handler).call(job));
        } catch (ConclaveException e) {
            if (claim.end()) {
                rpc.log.retry(!stop.aborted(), "returning " + job + ", which has not started: " + e.getMessage());
                claim.report(Claim.giveBack(state.key));
                stop.pause(1000); // the next claim may fail in the same way
            }
            return acks.next(slot, null);
        }
        state.blocks.drain();
        boolean abandoned = decided.getAndSet(true);
        acks.recordHandler(Time.ms() - began);
        Thread.interrupted(); // the handler may have left the flag set
        boolean needsAck = conclude(job, ending);
        return !abandoned && acks.next(slot, needsAck ? claim : null);
    }

    /** Reports the outcome of a handler, unless that is an ack that can be sent with others. */
    private boolean conclude(Job job, Ending<?> ending) {
        Claim claim = job.claim;
        GrantState state = claim.grant;
        boolean signaled = state.signal.aborted() || rpc.closing.aborted();
        Throwable error = ending.failure() != null ? ending.failure() : job.taskFailure;
        error = error != null ? error : interpret(job, ending.result());
        if (ending.lazy()) {
            fail(Objects.requireNonNull(error));
        }
        if (!claim.end()) {
            if (error == null && !state.acked()) {
                claim.notRecorded(state.lifetime.reason());
            }
            job.observed.end(job.outcomeAfterItsEnd(), state.acked() ? null : state.lifetime.reason());
        } else if (signaled || ending.lazy()) { // a handler that returns after its signal may have ended early
            job.report(Claim.giveBack(state.key), ClientObserver.Outcome.RETURNED, error);
        } else if (error instanceof Postpone postpone) {
            job.report(claim.postponement(postpone.toString(), postpone.delay), ClientObserver.Outcome.POSTPONED, null);
        } else if (error instanceof Bury) {
            job.report(claim.failure(error, true), ClientObserver.Outcome.BURIED, error);
        } else if (error != null) {
            job.report(claim.failure(error, false), ClientObserver.Outcome.FAILED, error);
        } else if (stop.aborted()) {
            claim.reportAck();
        } else {
            return true;
        }
        return false;
    }

    /** Applies the value of a handler, and returns the exception that it stands for. */
    private static @Nullable Throwable interpret(Job job, @Nullable Object value) {
        try {
            if (value instanceof String text) {
                job.setResult(text);
            } else if (value instanceof byte[] bytes) {
                job.setResult(bytes);
            }
            return value instanceof Postpone || value instanceof Bury ? (Throwable) value : null;
        } catch (IllegalArgumentException e) { // a retry would fail in the same way
            return new Bury("the handler succeeded, but its result cannot be stored: " + e.getMessage());
        }
    }

    /** Acks jobs, and claims the next ones for some slots and ahead. If one ack is rejected, none takes effect. */
    private Acks.Reply ackAndClaim(List<Claim> done, int free, int ahead) {
        Lease lease = done.get(0).grant.lease;
        AtomicBoolean acked = new AtomicBoolean();
        Function<Wire.TxnResponse, Wire.ClaimJobsResponse> claimed = response -> {
            acked.set(true);
            return free + ahead == 0 ? new Wire.ClaimJobsResponse() : response.responses.get(done.size()).claimJobs;
        };
        List<Wire.TxnOp> ops = new ArrayList<>();
        done.forEach(claim -> ops.add(new Wire.TxnOp().ackJob(claim.ack())));
        if (free + ahead > 0) {
            ops.add(new Wire.TxnOp().claimJobs(request(lease, free + ahead).ahead(ahead)));
        }
        Acquisition.Plan<Wire.TxnResponse> plan = new Acquisition.Plan<>(
                new Wire.TxnRequest().success(ops),
                false,
                response -> keys(claimed.apply(response).jobs),
                response -> false,
                Claim::giveBack);
        try {
            Seats.Seat seat = lease.seats.take(List.of(), false, rpc.closing);
            Acquisition.Result<Wire.TxnResponse> result =
                    new Acquisition<>(lease, seat, plan).run(rpc.closing, Block::checkGrants);
            seat.close();
            Wire.ClaimJobsResponse response = claimed.apply(result.response());
            return new Acks.Reply(true, claims(result, response.jobs), response.allowsAhead);
        } catch (ConclaveException e) { // the ack alone, or the next claim, reports it
            rpc.log.debug(this + " could not claim a job together with an ack: " + e.getMessage());
        } catch (RuntimeException | Error e) {
            fail(e);
        }
        return new Acks.Reply(acked.get(), List.of(), false);
    }

    private List<Claim> claims(Acquisition.Result<?> result, List<Wire.ClaimedJob> jobs) {
        return IntStream.range(0, jobs.size())
                .mapToObj(i -> new Claim(result.grants().get(i), jobs.get(i), settings.claimMs(), result))
                .toList();
    }

    private void abandonUnlessStopped(Slots.Slot slot, Job job, AtomicBoolean decided) {
        GrantState state = job.state;
        if (state.signal.reason() == Errors.RELEASED) {
            return;
        }
        rpc.threads.after(Blocks.STOP_WAIT_MS, () -> {
            CompletableFuture<?> idle = state.blocks.idle();
            if (idle.isDone() || decided.getAndSet(true)) {
                return;
            }
            state.end(state.signal.reason());
            job.observed.endLater(job.outcomeAfterItsEnd(), state.signal.reason());
            rpc.log.warn("abandoning the handler of " + state.key + ", which ignores its signal");
            if (slots.countAbandoned(1) && !stop.aborted()) {
                fail(Errors.of(
                        Reason.HANDLERS_ABANDONED, "too many handlers ignore their signals; restart the process"));
            }
            idle.thenRun(() -> slots.countAbandoned(-1));
            slots.vacate(slot);
        });
    }

    private void shutDown() {
        slots.awaitFree(settings.concurrency(), settings.graceMs(), rpc.closing);
        slots.busy().forEach(slot -> slot.claim.grant.signal.abort(stop.reason()));
        // Revoking the lease first would cost the jobs an attempt, including those of a canceled request.
        double deadline = Time.ms() + Blocks.STOP_WAIT_MS + rpc.config.timeoutMs();
        slots.awaitFree(settings.concurrency(), deadline - Time.ms(), new Signal());
        acks.awaitSettled(deadline);
        handlers.shutdown();
        if (session != null) {
            Threads.join(session.seats.freed(), deadline - Time.ms());
            Threads.join(session.close(), Time.FOREVER);
        }
    }
}
