package io.github.conclavehq.conclave;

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
import org.jspecify.annotations.Nullable;

/**
 * Claims the jobs of a queue and runs their handlers. It keeps the JVM alive. When it is stopped, it gives its handlers
 * the grace period, and then signals them. The job of one that ends within 2 s is returned and keeps its attempt, and
 * the other claims expire. Closing the client skips the grace period.
 */
public final class Worker extends Loop {
    private static final int MAX_JOBS_PER_CALL = 1000;
    private static final double MAX_WAIT_MS = 240_000;
    /** Distinguishes this process from containers that have the same host name and PID. */
    private static final String PROCESS = UUID.randomUUID().toString().substring(24);

    private final WorkerBuilder.Settings settings;
    private final Task<Job, ?, ?> handler;
    private final Slots slots;
    private final Acks acks = new Acks(this::ackAndClaim);
    private final ExecutorService handlers;
    private final AtomicReference<@Nullable Throwable> failure = new AtomicReference<>();
    private @Nullable Lease session;

    Worker(Leases leases, WorkerBuilder.Settings settings, Task<Job, ?, ?> handler) {
        super(leases, "the worker of queue \"" + settings.queue() + "\"");
        this.settings = settings;
        this.handler = handler;
        slots = new Slots(settings.concurrency());
        handlers = Threads.pool(settings.threads());
    }

    @Override
    @Nullable
    Throwable run() {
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
        Seats.Seat seat = lease.seats.take("queue \"" + settings.queue() + "\"", false, stop);
        Acquisition.Plan<Wire.ClaimJobsResponse> plan = new Acquisition.Plan<>(
                request(lease, Math.min(slots.free(), MAX_JOBS_PER_CALL))
                        .waitField(Time.duration(waitMs))
                        .allowEmpty(true),
                () -> new Wire.CancelClaimRequest().queue(settings.queue()).leaseId(lease.id),
                response -> keys(response.jobs),
                Claim::giveBack);
        Acquisition.Result<Wire.ClaimJobsResponse> result = new Acquisition<>(lease, seat, plan).run(stop);
        seat.close();
        for (int i = 0; i < result.holdings().size(); i++) {
            start(slots.fill(
                    new Claim(result.holdings().get(i), result.response().jobs.get(i), settings.claimMs(), result)));
        }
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

    /** Runs the slot's job, and those that are claimed together with an ack. */
    private void serve(Slots.Slot slot) {
        try {
            for (Claim last = null; slot.claim != last; ) {
                last = slot.claim;
                process(slot, last);
            }
        } catch (RuntimeException | Error e) {
            slot.claim.end();
            fail(e);
        } finally {
            slots.vacate(slot);
        }
    }

    private void process(Slots.Slot slot, Claim claim) {
        Holding holding = claim.holding;
        Job job = new Job(claim);
        Ending<?> ending;
        try {
            claim.begin();
            stop.check();
            holding.loop = this;
            holding.signal.listen(reason -> abandonUnlessStopped(slot, holding));
            ending = Ending.run(job, handler);
        } catch (ConclaveException e) {
            if (claim.end()) {
                rpc.log.retry(!stop.aborted(), "returning " + job + ", which has not started: " + e.getMessage());
                claim.report(Claim.giveBack(holding.key));
                stop.pause(1000); // the next claim may fail in the same way
            }
            return;
        }
        holding.blocks.drain();
        Thread.interrupted(); // the handler may have left the flag set
        boolean signaled = holding.signal.aborted() || rpc.closing.aborted();
        Throwable error = ending.failure() != null ? ending.failure() : job.taskFailure;
        error = error != null ? error : interpret(job, ending.result());
        if (ending.lazy()) {
            fail(Objects.requireNonNull(error));
        }
        if (!claim.end()) {
            if (error == null && !holding.acked()) {
                claim.notRecorded(holding.lifetime.reason());
            }
        } else if (signaled || ending.lazy()) { // a handler that returns after its signal may have ended early
            claim.report(Claim.giveBack(holding.key));
        } else if (error != null) {
            claim.fail(error);
        } else if (stop.aborted() || !acks.ack(slot)) {
            claim.report(claim.ack());
        }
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

    /** Acks the jobs of slots, and puts the next ones there. If one ack is rejected, none takes effect. */
    private boolean ackAndClaim(List<Slots.Slot> done) {
        Lease lease = done.get(0).claim.holding.lease;
        AtomicBoolean acked = new AtomicBoolean();
        Function<Wire.TxnResponse, List<Wire.ClaimedJob>> jobs = response -> {
            acked.set(true);
            return response.responses.get(done.size()).claimJobs.jobs;
        };
        List<Wire.TxnOp> ops = new ArrayList<>();
        done.forEach(slot -> ops.add(new Wire.TxnOp().ackJob(slot.claim.ack())));
        ops.add(new Wire.TxnOp().claimJobs(request(lease, done.size())));
        Wire.TxnRequest request = new Wire.TxnRequest().success(ops);
        try {
            Seats.Seat seat = lease.seats.take("an ack", true, rpc.closing);
            Acquisition.Plan<Wire.TxnResponse> plan =
                    new Acquisition.Plan<>(request, null, jobs.andThen(this::keys), Claim::giveBack);
            Acquisition.Result<Wire.TxnResponse> result = new Acquisition<>(lease, seat, plan).run(rpc.closing);
            seat.close();
            List<Wire.ClaimedJob> next = jobs.apply(result.response());
            for (int i = 0; i < next.size(); i++) {
                done.get(i).claim = new Claim(result.holdings().get(i), next.get(i), settings.claimMs(), result);
            }
        } catch (ConclaveException e) { // the ack alone, or the next claim, reports it
            rpc.log.debug(this + " could not claim a job together with an ack: " + e.getMessage());
        }
        return acked.get();
    }

    private void abandonUnlessStopped(Slots.Slot slot, Holding holding) {
        if (holding.signal.reason() == Errors.RELEASED) {
            return;
        }
        rpc.threads.after(Blocks.STOP_WAIT_MS, () -> {
            CompletableFuture<?> idle = holding.blocks.idle();
            if (idle.isDone()) {
                return;
            }
            holding.end(holding.signal.reason());
            rpc.log.warn("abandoning the handler of " + holding.key + ", which ignores its signal");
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
        slots.busy().forEach(slot -> slot.claim.holding.signal.abort(stop.reason()));
        // Revoking the lease first would cost the jobs an attempt, including those of a canceled request.
        double deadline = Time.ms() + Blocks.STOP_WAIT_MS + rpc.config.timeoutMs();
        slots.awaitFree(settings.concurrency(), deadline - Time.ms(), new Signal());
        handlers.shutdown();
        if (session != null) {
            Threads.join(session.seats.freed(), deadline - Time.ms());
            Threads.join(session.close(), Time.FOREVER);
        }
    }
}
