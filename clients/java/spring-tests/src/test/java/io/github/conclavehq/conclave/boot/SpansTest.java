package io.github.conclavehq.conclave.boot;

import static io.github.conclavehq.conclave.boot.Applications.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;

import io.github.conclavehq.conclave.Bury;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.Hold;
import io.github.conclavehq.conclave.Job;
import io.github.conclavehq.conclave.Term;
import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.micrometer.common.KeyValue;
import io.micrometer.observation.NullObservation;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationHandler;
import io.micrometer.observation.ObservationRegistry;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.context.ConfigurableApplicationContext;

/** The observations give Micrometer's tracing the spans of docs/telemetry.md. */
@ConclaveTest
@Timeout(120)
final class SpansTest implements ObservationHandler<Observation.Context> {
    private final ObservationRegistry registry = ObservationRegistry.create();
    private final Map<String, Observation.Context> stopped = new ConcurrentHashMap<>();
    private ConfigurableApplicationContext context;
    private Conclave client;

    @Override
    public boolean supportsContext(Observation.Context any) {
        return true;
    }

    @Override
    public void onStop(Observation.Context ended) {
        stopped.put(ended.getName(), ended);
    }

    @BeforeEach
    void start(Sandbox sandbox) {
        registry.observationConfig().observationHandler(this);
        context = Applications.on(sandbox, Applications.Plain.class)
                .initializers(each -> each.getBeanFactory().registerSingleton("observations", registry))
                .run();
        client = context.getBean(Conclave.class);
    }

    @AfterEach
    void stop() {
        context.close();
    }

    private Map<String, String> attributes(String name) {
        eventually(() -> stopped.containsKey(name));
        return stopped.get(name).getAllKeyValues().stream()
                .collect(Collectors.toMap(KeyValue::getKey, KeyValue::getValue));
    }

    private static Map<String, String> grant(String kind, String name, String outcome, long token) {
        return Map.of(
                "conclave.kind",
                kind,
                "conclave.name",
                name,
                "conclave.outcome",
                outcome,
                "conclave.token",
                "" + token);
    }

    @Test
    void locksHaveTheirTokenAndABusyOneIsNoError(Sandbox sandbox) {
        long token = client.withLock("m", Hold::token);
        assertEquals(grant("lock", "m", "granted", token), attributes("conclave.lock.wait"));
        assertEquals(grant("lock", "m", "ok", token), attributes("conclave.block"));
        sandbox.client().mutex("m").run(hold -> client.mutex("m").tryAcquire());
        assertEquals("timeout", attributes("conclave.lock.wait").get("conclave.outcome"));
        assertNull(stopped.get("conclave.lock.wait").getError());
    }

    @Test
    void termHasNoParentAndNoChildren() throws InterruptedException {
        Observation.createNotStarted("request", registry).observe(() -> {
            try (Term term = client.election("e").campaign()) {
                term.release();
                assertEquals(grant("term", "e", "ok", term.token()), attributes("conclave.term"));
            }
        });
        assertNull(stopped.get("conclave.term").getParentObservation());
        client.election("e").start(term -> client.queue("q").enqueue("job")).join();
        var parent = stopped.get("conclave.job.send").getParentObservation();
        assertNull(parent instanceof NullObservation ? null : parent);
    }

    @Test
    void jobsFollowTheConventionsForMessaging() {
        CompletableFuture<Job> seen = new CompletableFuture<>();
        client.queue("q").enqueue("job");
        try (var worker = client.queue("q").worker().start(job -> {
            seen.complete(job);
            throw new Bury("declined");
        })) {
            assertEquals(
                    Map.of(
                            "messaging.system", "conclave",
                            "messaging.destination.name", "q",
                            "messaging.operation.name", "process",
                            "messaging.operation.type", "process",
                            "messaging.message.id", "1",
                            "conclave.job.attempt", "1",
                            "conclave.token", "" + seen.join().token(),
                            "conclave.outcome", "buried",
                            "error.type", "buried"),
                    attributes("conclave.job"),
                    worker.toString());
        }
        assertNotNull(stopped.get("conclave.job").getError());
    }
}
