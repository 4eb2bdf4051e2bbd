package io.github.conclavehq.conclave;

/** The numbers of a queue's jobs in each state, and of the workers that wait for a job. */
public record QueueStats(
        long ready, long delayed, long blocked, long claimed, long dead, long done, long waitingWorkers) {}
