package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.BodyFormat;
import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Consumer;

/** A job to enqueue. It is immutable, and its options return a changed copy. */
public final class NewJob {
    private final Consumer<Wire.EnqueueRequest> fields;

    private NewJob(Consumer<Wire.EnqueueRequest> fields) {
        this.fields = fields;
    }

    private static NewJob of(Wire.Value body) {
        return new NewJob(job -> job.body = body);
    }

    /** Returns a job whose body is text, such as JSON, of at most 1 MiB. */
    public static NewJob of(String body) {
        NewJob plain = of(Values.of(body));
        Map<String, String> format = BodyFormat.headers(body);
        return plain.with(job -> job.headers.putAll(format));
    }

    /** Returns a job whose body has at most 1 MiB. */
    public static NewJob of(byte[] body) {
        return of(Values.of(body));
    }

    private NewJob with(Consumer<Wire.EnqueueRequest> change) {
        return new NewJob(fields.andThen(change));
    }

    /** Sets the priority, from -1000 to 1000. The highest is claimed first. */
    public NewJob priority(int priority) {
        return with(job -> job.priority = priority);
    }

    /** Makes the job ready only after a time. */
    public NewJob delay(Duration delay) {
        Args.millis("the delay", delay, 0, Args.YEAR_MS);
        return with(job -> job.delay = delay);
    }

    /** Puts the job into a group, whose jobs run one at a time and in order. */
    public NewJob group(String group) {
        Args.name("the group", group);
        return with(job -> job.group = group);
    }

    /** Lets the job run before or after the others of its group. */
    public NewJob anyOrder() {
        return with(job -> job.anyOrder = true);
    }

    /** Puts the job into a lane. The next job comes from the lane with the fewest claimed ones. */
    public NewJob lane(String lane) {
        Args.name("the lane", lane);
        return with(job -> job.lane = lane);
    }

    /** Adds no job while another with this deduplication ID is unfinished. */
    public NewJob dedupId(String id) {
        Args.name("the deduplication ID", id);
        return with(job -> job.dedupId = id);
    }

    /** Sets the number of attempts. Default: 10. */
    public NewJob maxAttempts(int attempts) {
        Args.count("the number of attempts", attempts, Integer.MAX_VALUE);
        return with(job -> job.maxAttempts = attempts);
    }

    /** Sets the delay after the first failure, which doubles after each further one. Default: 1 s. */
    public NewJob backoff(Duration initial) {
        Args.millis("the backoff", initial, 1, Args.YEAR_MS);
        return with(job -> backoffOf(job).initial = initial);
    }

    /** Sets the longest delay after a failure. Default: 1 min, or the backoff if that is longer. */
    public NewJob maxBackoff(Duration max) {
        Args.millis("the longest backoff", max, 1, Args.YEAR_MS);
        return with(job -> backoffOf(job).max = max);
    }

    private static Wire.Backoff backoffOf(Wire.EnqueueRequest job) {
        job.backoff = job.backoff == null ? new Wire.Backoff() : job.backoff;
        return job.backoff;
    }

    /** Sets the time limit of each attempt. */
    public NewJob timeout(Duration limit) {
        Args.millis("the time limit", limit, 100, Args.YEAR_MS);
        return with(job -> job.timeout = limit);
    }

    /** Sets how long the finished job and its result can still be read. */
    public NewJob retain(Duration time) {
        Args.millis("the retention time", time, 0, Args.YEAR_MS);
        return with(job -> job.retain = time);
    }

    /** Adds a header. It takes precedence over those of {@link ClientBuilder#jobHeaders}. */
    public NewJob header(String name, String value) {
        Args.name("the name of a header", name);
        Objects.requireNonNull(value);
        return with(job -> job.headers.put(name, value));
    }

    /** Returns the request that adds the job now. The mark of a handler's job lets a backlog drain at a limit. */
    Wire.EnqueueRequest toRequest(String queue, Map<String, String> headers) {
        return toWire(queue, headers).continuing(Block.grants().stream().anyMatch(Job.class::isInstance));
    }

    Wire.EnqueueRequest toWire(String queue, Map<String, String> headers) {
        Wire.EnqueueRequest job = new Wire.EnqueueRequest().queue(queue).headers(new TreeMap<>());
        fields.accept(job);
        OutboxRow.addHeaders(job, headers);
        return job;
    }
}
