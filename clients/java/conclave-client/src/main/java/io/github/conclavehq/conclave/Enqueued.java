package io.github.conclavehq.conclave;

/**
 * The result of adding a job.
 *
 * @param id the job's ID
 * @param duplicate whether an unfinished job has the deduplication ID, in which case the ID is that job's
 */
public record Enqueued(long id, boolean duplicate) {
    static Enqueued of(Wire.EnqueueResponse response) {
        return new Enqueued(response.jobId, response.duplicate);
    }
}
