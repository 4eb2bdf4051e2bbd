package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Iterator;
import java.util.NoSuchElementException;
import java.util.function.Function;

/** Lists the jobs of a queue in one state, and reads the next page when it is needed. */
final class JobPages implements Iterator<JobInfo> {
    private final Function<Wire.PeekJobsRequest, Wire.PeekJobsResponse> peek;
    private final Wire.PeekJobsRequest request;
    private final Deque<Wire.Job> page = new ArrayDeque<>();
    private boolean more = true;

    JobPages(Function<Wire.PeekJobsRequest, Wire.PeekJobsResponse> peek, String queue, JobInfo.State state) {
        this.peek = peek;
        request = new Wire.PeekJobsRequest().queue(queue).state(state.toWire()).limit(1000);
    }

    @Override
    public boolean hasNext() {
        if (page.isEmpty() && more) {
            Wire.PeekJobsResponse response = peek.apply(request);
            page.addAll(response.jobs);
            more = response.more && !page.isEmpty();
        }
        return !page.isEmpty();
    }

    @Override
    public JobInfo next() {
        if (!hasNext()) {
            throw new NoSuchElementException();
        }
        Wire.Job job = page.remove();
        request.afterJobId(job.jobId).afterPriority(job.priority);
        return new JobInfo(job);
    }
}
