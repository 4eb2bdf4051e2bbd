package io.github.conclavehq.conclave;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** A queue of jobs, each of which one worker at a time claims. */
public final class JobQueue {
    private static final int MAX_OPERATIONS = 128;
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

    /** Adds a job with the default options. */
    public Enqueued enqueue(String body, Guard... guards) {
        return enqueue(NewJob.of(body), guards);
    }

    /** Adds a job, and creates the queue if necessary. */
    public Enqueued enqueue(NewJob job, Guard... guards) {
        return send(List.of(job.toWire(name, leases.rpc.config.jobHeaders().get())), guards)
                .get(0);
    }

    /**
     * Adds jobs in order, with one commit for each 128 jobs or 1 MiB.
     *
     * @throws OutcomeUnknownException also if a commit fails after an earlier one has succeeded
     */
    public List<Enqueued> enqueueAll(List<NewJob> jobs, Guard... guards) {
        Map<String, String> headers = leases.rpc.config.jobHeaders().get();
        List<Enqueued> added = new ArrayList<>();
        List<Wire.EnqueueRequest> batch = new ArrayList<>();
        int bytes = 0;
        try {
            for (NewJob job : List.copyOf(jobs)) {
                Wire.EnqueueRequest request = job.toWire(name, headers);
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

    /** Removes a job in any state. Its handler is signaled. */
    public void cancel(long id, String reason) {
        caller.call(new Wire.CancelJobRequest().queue(name).jobId(id).reason(Objects.requireNonNull(reason)));
    }

    /** Counts the jobs in each state. */
    public QueueStats stats() {
        Wire.QueueStats stats = caller.call(new Wire.GetQueueRequest().queue(name)).stats;
        return new QueueStats(
                stats.ready, stats.delayed, stats.blocked, stats.claimed, stats.dead, stats.done, stats.waitingWorkers);
    }

    /**
     * Waits for the end of a job.
     *
     * @throws BusyException if it has not ended in time
     */
    public JobEnd await(long id, Duration timeout) {
        return await(new Wire.WaitJobRequest().queue(name).jobId(id), Args.timeout(timeout));
    }

    /** Waits for the end of the unfinished job with a deduplication ID or, without one, of the last that had it. */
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
                    Wire.WaitJobResponse response = (waitMs > 0 ? call.blocking() : call).run();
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
}
