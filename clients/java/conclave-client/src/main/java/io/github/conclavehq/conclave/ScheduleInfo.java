package io.github.conclavehq.conclave;

import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** A stored schedule. It has no next times while it is paused, and a problem is why it makes no jobs, or empty. */
public record ScheduleInfo(
        String cron,
        String zone,
        String queue,
        Map<String, String> headers,
        List<Instant> next,
        Optional<Instant> last,
        long lastJobId,
        boolean paused,
        String problem) {}
