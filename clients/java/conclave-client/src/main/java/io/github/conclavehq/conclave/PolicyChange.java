package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;

/** A change of a queue's policy. A limit that is not named stays as it is, and zero removes one. */
public final class PolicyChange {
    final Wire.SetQueuePolicyRequest wire;

    PolicyChange(String queue) {
        wire = new Wire.SetQueuePolicyRequest().queue(queue);
    }

    /** Limits the claimed jobs of all workers together. */
    public PolicyChange maxRunning(long jobs) {
        wire.maxRunning(jobs);
        return this;
    }

    /** Limits the claimed jobs of each lane. */
    public PolicyChange maxRunningPerLane(long jobs) {
        wire.maxRunningPerLane(jobs);
        return this;
    }

    /** Limits the jobs that start in each period. */
    public PolicyChange rate(int jobs, Duration period) {
        wire.rate(jobs == 0 ? new Wire.Rate() : RateLimit.rate(jobs, period));
        return this;
    }

    /** Sets the time limit of each attempt, for jobs without their own. */
    public PolicyChange jobTimeout(Duration limit) {
        wire.jobTimeout(checked("the time limit", limit));
        return this;
    }

    /** Sets how long a done job is kept, unless it has its own retention time. */
    public PolicyChange retainDone(Duration time) {
        wire.retainDone(checked("the retention time", time));
        return this;
    }

    /** Sets how long a dead job is kept. */
    public PolicyChange expireDead(Duration time) {
        wire.expireDead(checked("the expiry of dead jobs", time));
        return this;
    }

    private static Duration checked(String what, Duration time) {
        return Duration.ofMillis(Args.millis(what, time, 0, Args.YEAR_MS));
    }
}
