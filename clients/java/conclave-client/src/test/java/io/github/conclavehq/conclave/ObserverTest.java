package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.otel.OpenTelemetryObserver;
import io.opentelemetry.api.GlobalOpenTelemetry;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import io.opentelemetry.sdk.metrics.data.MetricData;
import io.opentelemetry.sdk.testing.junit5.OpenTelemetryExtension;
import io.opentelemetry.sdk.trace.data.SpanData;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

final class ObserverTest extends ClientTestBase {
    @RegisterExtension
    static final OpenTelemetryExtension OTEL = OpenTelemetryExtension.create();

    private final List<String> seen = new CopyOnWriteArrayList<>();

    private Conclave observed() {
        return TestNode.builder(namespace)
                .observer(operation -> (outcome, error) -> seen.add(operation.type() + " " + outcome))
                .build();
    }

    private void expect(String... events) {
        TestNode.until(List.of(events).toString(), () -> seen.size() >= events.length);
        assertEquals(
                Stream.of(events).map(event -> "conclave." + event).sorted().toList(),
                seen.stream().sorted().toList());
        seen.clear();
    }

    @Test
    void locksAndTermsHaveTheirOutcomes() {
        try (Conclave own = observed()) {
            own.mutex("m").run(hold -> own.mutex("m").tryAcquire());
            expect("lock.wait granted", "lock.wait timeout", "block ok");
            assertThrows(LostException.class, () -> own.mutex("m").run(hold -> {
                breakLock("m");
                hold.sleep(TestNode.PATIENCE);
            }));
            expect("lock.wait granted", "block.lost lost", "block lost");
            own.election("e").campaign().close();
            expect("term ok");
            assertThrows(IllegalStateException.class, own.election("e").start(term -> {
                throw new IllegalStateException("declined");
            })::join);
            expect("term failed");
            rival.call(
                    "LeaseService/RevokeLease",
                    "{\"leaseId\":" + own.openSession(Duration.ofSeconds(1)).id() + "}");
            expect("session.lost lost");
        }
    }

    @Test
    void jobsHaveTheirOutcomes() {
        try (Conclave own = observed();
                Worker worker = own.queue("q").worker().start(job -> {
                    switch (job.text()) {
                        case "failed" -> throw new IllegalStateException("declined");
                        case "postponed" -> throw new Postpone(Duration.ofHours(1));
                        case "buried" -> throw new Bury("declined");
                        case "timeout" -> job.sleep(TestNode.PATIENCE);
                        case "acked" -> own.txn().then(Op.ack(job)).commit();
                        default -> {}
                    }
                })) {
            for (String body : List.of("done", "failed", "postponed", "buried", "acked")) {
                own.queue("q").enqueue(NewJob.of(body).maxAttempts(1));
                expect("job.send ok", "job " + body.replace("acked", "done"));
            }
            rival.queue("q").enqueue(NewJob.of("timeout").maxAttempts(1).timeout(Duration.ofSeconds(1)));
            expect("job.lost lost", "job timeout");
        }
    }

    @Test
    void failingObserverChangesNothing() {
        try (Conclave own = TestNode.builder(namespace)
                .observer(operation -> {
                    throw new IllegalStateException("declined");
                })
                .build()) {
            assertEquals("result", own.withLock("m", hold -> "result"));
        }
    }

    @Test
    void traceReachesTheHandler() {
        CompletableFuture<String> trace = new CompletableFuture<>();
        try (Conclave own = TestNode.builder(namespace)
                        .observer(OpenTelemetryObserver.create())
                        .build();
                Worker worker = own.queue("q")
                        .worker()
                        .start(job ->
                                trace.complete(Span.current().getSpanContext().getTraceId()))) {
            String sent = own.withLock("m", hold -> {
                own.txn().then(Op.enqueue("q", NewJob.of(""))).commit();
                return Span.current().getSpanContext().getTraceId();
            });
            assertEquals(sent, trace.join());
        }
        Set<String> timed = Set.of("conclave.lock.wait", "conclave.block", "conclave.job.send", "conclave.job");
        assertEquals(timed, OTEL.getSpans().stream().map(SpanData::getName).collect(Collectors.toSet()));
        List<String> metrics =
                OTEL.getMetrics().stream().map(MetricData::getName).toList();
        assertTrue(metrics.containsAll(timed) && metrics.contains("conclave.job.delay"), metrics.toString());
    }

    @Test
    void enqueueThatDidNotRunIsSkipped() {
        try (Conclave own = observed()) {
            NewJob job = NewJob.of("x");
            own.txn()
                    .then(Op.enqueue("a", job), Op.enqueue("b", job))
                    .otherwise(Op.enqueue("b", job), Op.enqueue("c", job))
                    .commit();
            expect("job.send ok", "job.send ok", "job.send skipped", "job.send skipped");
            own.queue("a").enqueueAll(List.of(job, job));
            own.queue("a").enqueue(job);
            own.mutex("m").run(hold -> {});
            expect("job.send ok", "job.send ok", "lock.wait granted", "block ok");
        }
    }

    @Test
    void traceNeedsNoPropagator() {
        try (OpenTelemetrySdk plain = OpenTelemetrySdk.builder().build();
                Conclave own = TestNode.builder(namespace)
                        .observer(OpenTelemetryObserver.of(plain))
                        .build()) {
            own.queue("q").enqueue(NewJob.of("x"));
            assertTrue(own.call("QueueService/GetJob", "{\"queue\":\"q\",\"jobId\":1}")
                    .contains("traceparent"));
        }
    }

    @Test
    void globalProvidersMayBeSetAfterAnOperation() {
        GlobalOpenTelemetry.resetForTest();
        try (Conclave own = TestNode.builder(namespace)
                .observer(OpenTelemetryObserver.create())
                .build()) {
            own.mutex("m").run(hold -> {});
            GlobalOpenTelemetry.set(OTEL.getOpenTelemetry());
            own.mutex("m").run(hold -> {});
        }
        assertEquals(2, OTEL.getSpans().size());
        assertTrue(OTEL.getMetrics().stream().anyMatch(each -> each.getName().equals("conclave.block")));
    }

    @Test
    void delayCountsFromWhenAJobBecameReady() {
        CompletableFuture<Job> started = new CompletableFuture<>();
        long began = System.currentTimeMillis();
        try (Conclave own = TestNode.builder(namespace)
                        .observer(OpenTelemetryObserver.create())
                        .build();
                Worker worker = own.queue("delayed").worker().start(started::complete)) {
            own.queue("delayed").enqueue(NewJob.of("").delay(Duration.ofMillis(400)));
            started.join();
        }
        double seconds = OTEL.getMetrics().stream()
                .filter(each -> each.getName().equals("conclave.job.delay"))
                .flatMap(each -> each.getHistogramData().getPoints().stream())
                .filter(point -> point.getAttributes().asMap().containsValue("delayed"))
                .findAny()
                .orElseThrow()
                .getSum();
        assertTrue(1000 * seconds < System.currentTimeMillis() - began - 300, seconds + " s");
    }

    @Test
    void busyLockIsNoErrorSpan() {
        try (Conclave own = TestNode.builder(namespace)
                .observer(OpenTelemetryObserver.create())
                .build()) {
            rival.mutex("m").run(hold -> own.mutex("m").tryAcquire());
        }
        SpanData span = OTEL.getSpans().get(0);
        assertEquals(StatusCode.UNSET, span.getStatus().getStatusCode());
        assertEquals("conclave", span.getInstrumentationScopeInfo().getName());
    }
}
