package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Call;
import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Json;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;

/** A queue of jobs, each of which one worker at a time claims. */
public final class JobQueue {
    private static final int MAX_OPERATIONS = 128;
    private static final int PAGE = 1000;
    private static final int MAX_BATCH_BYTES = 1 << 20;
    /** The limit of one request that waits for a job. Only a missing response reveals a silent node. */
    private static final double MAX_WAIT_MS = 5000;
    /** How long after the timeout the last response may arrive. */
    private static final double LAST_RESPONSE_MS = 1000;

    private final Leases leases;
    private final Caller caller;
    private final String name;

    JobQueue(Leases leases, Caller caller, String name) {
        this.leases = leases;
        this.caller = caller;
        this.name = Args.name("the name of a queue", name);
    }

    /**
     * Adds a job with the default options.
     *
     * @throws LostException if a guard has failed
     */
    public Enqueued enqueue(String body, Guard... guards) {
        return enqueue(NewJob.of(body), guards);
    }

    /**
     * Adds a job, and creates the queue if necessary.
     *
     * @throws LostException if a guard has failed
     * @throws OutcomeUnknownException if the job may or may not have been added
     */
    public Enqueued enqueue(NewJob job, Guard... guards) {
        return Sends.during(leases.rpc, sends -> send(List.of(job.toRequest(name, sends.headers(name))), guards))
                .get(0);
    }

    /**
     * Adds jobs in order, with one commit for each 128 jobs or 1 MiB.
     *
     * @throws OutcomeUnknownException also if a commit fails after an earlier one has succeeded
     */
    public List<Enqueued> enqueueAll(List<NewJob> jobs, Guard... guards) {
        return jobs.isEmpty()
                ? List.of()
                : Sends.during(leases.rpc, sends -> sendInBatches(jobs, sends.headers(name), guards));
    }

    private List<Enqueued> sendInBatches(List<NewJob> jobs, Map<String, String> headers, Guard... guards) {
        List<Wire.EnqueueRequest> requests =
                jobs.stream().map(job -> job.toRequest(name, headers)).toList();
        List<Enqueued> added = new ArrayList<>();
        List<Wire.EnqueueRequest> batch = new ArrayList<>();
        int bytes = 0;
        try {
            for (Wire.EnqueueRequest request : requests) {
                int size = Json.encode(request).length;
                if (batch.size() == MAX_OPERATIONS || (!batch.isEmpty() && bytes + size > MAX_BATCH_BYTES)) {
                    added.addAll(send(List.copyOf(batch), guards));
                    batch.clear();
                    bytes = 0;
                }
                batch.add(request);
                bytes += size;
            }
            added.addAll(batch.isEmpty() ? List.of() : send(batch, guards));
        } catch (ConclaveException e) {
            String message = "only the first " + added.size() + " jobs are known to be added: " + e.getMessage();
            throw added.isEmpty() ? e : Errors.of(Reason.OUTCOME_UNKNOWN, message, e);
        }
        return List.copyOf(added);
    }

    private List<Enqueued> send(List<Wire.EnqueueRequest> jobs, Guard... guards) {
        List<Wire.EnqueueResponse> responses;
        if (jobs.size() == 1 && guards.length == 0) {
            responses = List.of(caller.call(jobs.get(0)));
        } else {
            List<Wire.TxnOp> ops =
                    jobs.stream().map(job -> new Wire.TxnOp().enqueue(job)).toList();
            responses = caller
                    .call(new Wire.TxnRequest().guards(Guard.toWire(guards)).success(ops))
                    .responses
                    .stream()
                    .map(response -> response.enqueue)
                    .toList();
        }
        return responses.stream().map(Enqueued::of).toList();
    }

    /** Returns the settings of a new worker. */
    public WorkerBuilder worker() {
        return new WorkerBuilder(leases, name);
    }

    /**
     * Removes a job in any state. Its handler is signaled.
     *
     * @throws ConclaveException with {@link Reason#JOB_NOT_FOUND} if there is no such job
     */
    public void cancel(long id, String reason) {
        caller.call(new Wire.CancelJobRequest().queue(name).jobId(id).reason(Objects.requireNonNull(reason)));
    }

    /** Returns a job, unless it has been removed. */
    public Optional<JobInfo> get(long id) {
        try {
            return Optional.of(
                    new JobInfo(caller.call(new Wire.GetJobRequest().queue(name).jobId(id)).job));
        } catch (ConclaveException e) {
            if (Errors.is(e, Reason.JOB_NOT_FOUND, Reason.QUEUE_NOT_FOUND)) {
                return Optional.empty();
            }
            throw e;
        }
    }

    /** Returns all jobs in a state. An iterator reads one page at a time, and throws the errors of those calls. */
    public Iterable<JobInfo> jobs(JobInfo.State state) {
        Objects.requireNonNull(state);
        return () -> new JobPages(request -> read(request).orElseGet(Wire.PeekJobsResponse::new), name, state);
    }

    /**
     * Makes all dead, delayed or claimed jobs ready, and returns their number. A dead job gets its attempts back, and a
     * claimed one is taken from its worker. If a step fails, the earlier ones have taken effect.
     */
    public long kick(JobInfo.State state) {
        if (state == JobInfo.State.CLAIMED) {
            List<Long> ids = new ArrayList<>();
            new JobPages(request -> caller.call(this, request), name, state).forEachRemaining(job -> ids.add(job.id()));
            return kick(ids, state);
        }
        long kicked = 0;
        Wire.JobCursor cursor = null;
        do {
            Wire.KickSelectedJobsResponse step = caller.call(
                    this,
                    new Wire.KickSelectedJobsRequest()
                            .queue(name)
                            .state(state.toWire())
                            .cursor(cursor));
            kicked += step.kicked;
            cursor = step.cursor;
        } while (cursor != null);
        return kicked;
    }

    /** Makes those of some jobs ready that are dead or delayed, and returns their number. */
    public long kick(Collection<Long> ids) {
        return kick(ids, Wire.JobState.UNSPECIFIED);
    }

    /** Makes those of some jobs ready that are in a state, which may also be claimed, and returns their number. */
    public long kick(Collection<Long> ids, JobInfo.State state) {
        return kick(ids, state.toWire());
    }

    private long kick(Collection<Long> ids, Wire.JobState state) {
        List<Long> all = ids.stream().sorted().distinct().toList();
        long kicked = 0;
        for (int start = 0; start < all.size(); start += PAGE) {
            List<Long> part = all.subList(start, Math.min(start + PAGE, all.size()));
            kicked += caller.call(
                            this,
                            new Wire.KickSelectedJobsRequest()
                                    .queue(name)
                                    .jobIds(part)
                                    .onlyState(state))
                    .kicked;
        }
        return kicked;
    }

    /** Changes the queue's limits, as with {@code policy -> policy.maxRunning(4)}, and creates it if necessary. */
    public void set(Consumer<PolicyChange> change) {
        PolicyChange policy = new PolicyChange(name);
        change.accept(policy);
        caller.call(this, policy.wire);
    }

    /** Returns the queue's limits, and its pause. */
    public QueueFlow flow() {
        return QueueFlow.of(readStats());
    }

    /** Stops all claims until {@link #resume}. Running jobs continue. */
    public void pause(String reason) {
        caller.call(this, new Wire.PauseQueueRequest().queue(name).reason(Objects.requireNonNull(reason)));
    }

    /** Stops all claims for a time. */
    public void pause(String reason, Duration time) {
        Args.millis("the time of a pause", time, 1, Args.YEAR_MS);
        caller.call(
                this,
                new Wire.PauseQueueRequest()
                        .queue(name)
                        .reason(Objects.requireNonNull(reason))
                        .duration(time));
    }

    /** Ends a pause, and reports whether there was one. */
    public boolean resume() {
        return caller.call(this, new Wire.ResumeQueueRequest().queue(name)).wasPaused;
    }

    /** Returns the lanes that are paused, or have a ready or claimed job. */
    public List<LaneStats> lanes() {
        List<LaneStats> all = new ArrayList<>();
        for (Wire.ListLanesRequest request =
                        new Wire.ListLanesRequest().queue(name).limit(PAGE);
                ; ) {
            Wire.ListLanesResponse page = read(request).orElseGet(Wire.ListLanesResponse::new);
            page.lanes.forEach(lane -> all.add(new LaneStats(lane.lane, lane.ready, lane.claimed, lane.paused)));
            if (!page.more) {
                return List.copyOf(all);
            }
            request.after = all.get(all.size() - 1).name();
        }
    }

    /** Stops the claims of a lane until {@link #resumeLane}. */
    public void pauseLane(String lane) {
        caller.call(this, new Wire.PauseLaneRequest().queue(name).lane(Args.name("the lane", lane)));
    }

    /** Ends the pause of a lane, and reports whether there was one. */
    public boolean resumeLane(String lane) {
        return caller.call(this, new Wire.ResumeLaneRequest().queue(name).lane(Args.name("the lane", lane))).wasPaused;
    }

    /** Removes the unclaimed jobs of a lane, and returns their number. If a step fails, earlier ones have taken effect. */
    public long purgeLane(String lane, String reason) {
        long removed = 0;
        Wire.JobCursor cursor = null;
        do {
            Wire.PurgeLaneRequest request =
                    new Wire.PurgeLaneRequest().queue(name).lane(Args.name("the lane", lane));
            Wire.PurgeLaneResponse step = caller.call(
                    this, request.reason(Objects.requireNonNull(reason)).cursor(cursor));
            removed += step.removed;
            cursor = step.cursor;
        } while (cursor != null);
        return removed;
    }

    /** Counts the jobs in each state. A queue that does not exist has none. */
    public QueueStats stats() {
        Wire.QueueStats stats = readStats();
        return new QueueStats(
                stats.ready, stats.delayed, stats.blocked, stats.claimed, stats.dead, stats.done, stats.waitingWorkers);
    }

    private Wire.QueueStats readStats() {
        return read(new Wire.GetQueueRequest().queue(name))
                .map(response -> response.stats)
                .orElseGet(Wire.QueueStats::new);
    }

    /** Returns nothing if the queue does not exist. */
    private <O> Optional<O> read(Request<O> request) {
        try {
            return Optional.of(caller.call(this, request));
        } catch (ConclaveException e) {
            if (Errors.is(e, Reason.QUEUE_NOT_FOUND)) {
                return Optional.empty();
            }
            throw e;
        }
    }

    /**
     * Waits for the end of a job.
     *
     * @throws BusyException if it has not ended in time
     */
    public JobEnd await(long id, Duration timeout) {
        return await(new Wire.WaitJobRequest().queue(name).jobId(id), Args.timeout(timeout));
    }

    /**
     * Waits for the end of the unfinished job with a deduplication ID or, without one, of the last that had it.
     *
     * @throws BusyException if it has not ended in time
     */
    public JobEnd await(String dedupId, Duration timeout) {
        return await(
                new Wire.WaitJobRequest().queue(name).dedupId(Args.name("the deduplication ID", dedupId)),
                Args.timeout(timeout));
    }

    private JobEnd await(Wire.WaitJobRequest request, double timeoutMs) {
        double deadline = Time.ms() + timeoutMs;
        // The first request by deduplication ID only finds the job, so that no retry follows a later one.
        double limitMs = request.dedupId.isEmpty() ? MAX_WAIT_MS : 0;
        try (Signal signal = Block.within(leases.rpc.closing)) {
            for (Backoff backoff = new Backoff(); ; ) {
                double leftMs = Math.max(0, deadline - Time.ms());
                double waitMs = Math.min(leftMs, limitMs);
                Call<Wire.WaitJobResponse> call = new Call<>(leases.rpc, request.waitField(Time.duration(waitMs)))
                        .until(signal)
                        .timeout(Math.min(waitMs + Rpc.ATTEMPT_TIMEOUT_MS, leftMs + LAST_RESPONSE_MS));
                ConclaveException outage = null;
                try {
                    Wire.WaitJobResponse response = (waitMs > 0 ? call.blocking(waitMs) : call).run();
                    if (response.outcome != Wire.JobOutcome.PENDING) {
                        return new JobEnd(response);
                    }
                    if (response.jobId != 0) {
                        request.jobId(response.jobId).dedupId("").expect(false);
                    }
                    limitMs = MAX_WAIT_MS;
                } catch (UnavailableException e) {
                    outage = e;
                    leases.rpc.log.debug("waiting for a job of \"" + name + "\" failed, retrying: " + e.getMessage());
                    signal.pause(Math.min(backoff.next(0), deadline - Time.ms()));
                }
                if (Time.ms() >= deadline) {
                    throw Errors.of(
                            Reason.WAIT_TIMEOUT, "a job of queue \"" + name + "\" has not ended in time", outage);
                }
            }
        }
    }

    @Override
    public String toString() {
        return "queue \"" + name + "\"";
    }
}
