package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.wire.Wire;

/** The result of adding a job. For a duplicate, the ID is that of the unfinished job with the deduplication ID. */
public record Enqueued(long id, boolean duplicate) {
    static Enqueued of(Wire.EnqueueResponse response) {
        return new Enqueued(response.jobId, response.duplicate);
    }
}
