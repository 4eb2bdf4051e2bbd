package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.Json;
import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.nio.charset.StandardCharsets;
import java.util.Comparator;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A job in the form of the table {@code conclave_outbox}. The package {@code sql} inserts it with JDBC. */
public record OutboxRow(byte[] body, String options) {
    // These are the server's limits, except those that NewJob checks.
    private static final int MAX_BODY = 1 << 20;
    private static final int MAX_ATTEMPTS = 1 << 20;
    private static final int MAX_PRIORITY = 1000;
    private static final int MAX_NAME = 256;
    private static final int MAX_HEADERS = 64;
    private static final int MAX_HEADER_BYTES = 4096;
    private static final Comparator<Map.Entry<String, String>> BY_SIZE = Comparator.comparingInt(OutboxRow::size);
    private static final Pattern NAME = Pattern.compile("[^\\p{Cc}\\p{Cs}]*");
    private static final Pattern VALUE = Pattern.compile("[\\n\\t[^\\p{Cc}\\p{Cs}]]*");

    /** Validates a job, and adds those of some headers that fit. */
    public static OutboxRow of(String queue, NewJob job, Map<String, String> headers) {
        Wire.EnqueueRequest request = job.toWire(Args.name("the name of the queue", queue), headers);
        byte[] body = Values.bytes(request.body);
        Args.require(body.length <= MAX_BODY, "the body has " + body.length + " bytes, and the limit is " + MAX_BODY);
        check(request);
        request.queue = "";
        request.body = null;
        return new OutboxRow(body, new String(Json.encode(request), StandardCharsets.UTF_8));
    }

    private static void check(Wire.EnqueueRequest job) {
        for (String name : new String[] {job.queue, job.group, job.lane, job.dedupId}) {
            Args.require(
                    size(name) <= MAX_NAME && NAME.matcher(name).matches(),
                    "a queue, group, lane or deduplication ID must be printable text of at most 256 bytes");
        }
        Args.require(!job.anyOrder || !job.group.isEmpty(), "anyOrder requires a group");
        Args.require(Math.abs((long) job.priority) <= MAX_PRIORITY, "the priority must be from -1000 to 1000");
        Args.require(job.maxAttempts <= MAX_ATTEMPTS, "a job can have at most " + MAX_ATTEMPTS + " attempts");
        Wire.Backoff backoff = job.backoff == null ? new Wire.Backoff() : job.backoff;
        Stream.of(backoff.initial, backoff.max)
                .filter(Objects::nonNull)
                .forEach(delay -> Args.millis("a backoff", delay, 1, Args.DAY_MS));
        Args.require(fit(job.headers), "a job can have 64 headers, with 4096 bytes of printable text in all");
    }

    /** Adds the headers that fit beside a job's own, beginning with the smallest. */
    static void addHeaders(Wire.EnqueueRequest request, Map<String, String> headers) {
        for (var header : headers.entrySet().stream().sorted(BY_SIZE).toList()) {
            if (request.headers.putIfAbsent(header.getKey(), header.getValue()) == null && !fit(request.headers)) {
                request.headers.remove(header.getKey());
            }
        }
    }

    private static boolean fit(Map<String, String> headers) {
        return headers.size() <= MAX_HEADERS
                && headers.entrySet().stream().mapToLong(OutboxRow::size).sum() <= MAX_HEADER_BYTES
                && headers.keySet().stream()
                        .allMatch(key -> !key.isEmpty() && NAME.matcher(key).matches())
                && headers.values().stream().allMatch(VALUE.asMatchPredicate());
    }

    private static int size(Map.Entry<String, String> header) {
        return size(header.getKey()) + size(header.getValue());
    }

    private static int size(String text) {
        return text.getBytes(StandardCharsets.UTF_8).length;
    }
}
