package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Threads;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.ThreadFactory;

/** The settings of a worker. */
public final class WorkerBuilder {
    private static final int MAX_CONCURRENCY = 100_000;

    private final Leases leases;
    private final String queue;
    private int concurrency = 1;
    private long claimMs = 30_000;
    private double graceMs = 20_000;
    private long ttlMs;
    private ThreadFactory threads = Threads.daemons("conclave-handler");

    /** The validated settings. */
    record Settings(
            String queue,
            int concurrency,
            long claimMs,
            double graceMs,
            Lease.Settings session,
            ThreadFactory threads) {}

    WorkerBuilder(Leases leases, String queue) {
        this.leases = leases;
        this.queue = queue;
    }

    /** Sets the number of jobs that run at a time. Default: 1. */
    public WorkerBuilder concurrency(int handlers) {
        concurrency = Args.count("the concurrency", handlers, MAX_CONCURRENCY);
        return this;
    }

    /** Sets the visibility timeout of a claim, which the client extends. Default: 30 s. */
    public WorkerBuilder claimFor(Duration time) {
        claimMs = Args.millis("the time of a claim", time, 100, Args.DAY_MS);
        return this;
    }

    /** Sets how long running jobs get when the worker stops, before they are signaled. Default: 20 s. */
    public WorkerBuilder grace(Duration time) {
        graceMs = Args.timeout(time);
        return this;
    }

    /** Sets the TTL of its session. Default: the time of a claim, but at least 10 s. */
    public WorkerBuilder ttl(Duration ttl) {
        ttlMs = Lease.Settings.ttl(ttl);
        return this;
    }

    /** Sets where handlers run, such as on virtual threads. Default: on daemon threads. */
    public WorkerBuilder threadFactory(ThreadFactory factory) {
        threads = Objects.requireNonNull(factory);
        return this;
    }

    /**
     * Starts the worker. A job is done when its handler returns, and is retried if that throws. {@link Postpone} and
     * {@link Bury} select other outcomes.
     */
    public Worker start(Action<Job, ?> handler) {
        return startCalling(Ending.taskOf(handler));
    }

    /**
     * Like {@link #start}, for a handler that returns a value or a future of one. A {@code String} or a {@code byte[]}
     * becomes the job's result, {@link Postpone} and {@link Bury} count as thrown, and other values are ignored.
     */
    public Worker startCalling(Task<Job, ?, ?> handler) {
        Lease.Settings session = leases.settings(ttlMs != 0 ? ttlMs : Math.max(claimMs, 10_000));
        Settings settings = new Settings(queue, concurrency, claimMs, graceMs, session, threads);
        Worker worker = new Worker(leases, settings, Objects.requireNonNull(handler));
        worker.launch();
        return worker;
    }
}
