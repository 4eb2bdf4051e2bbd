package io.github.conclavehq.conclave;

/**
 * The numbers of a queue's jobs in each state.
 *
 * @param ready those that a worker can claim
 * @param delayed those that wait for their time or their next attempt
 * @param blocked those that wait for another job of their group
 * @param claimed those that are running
 * @param dead those that were buried or have used their attempts
 * @param done those that have finished and are retained
 * @param waitingWorkers the number of workers that wait for a job
 */
public record QueueStats(
        long ready, long delayed, long blocked, long claimed, long dead, long done, long waitingWorkers) {}
