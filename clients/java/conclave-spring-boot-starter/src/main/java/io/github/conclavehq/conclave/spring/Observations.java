package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Grant;
import io.github.conclavehq.conclave.Job;
import io.github.conclavehq.conclave.LostException;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.Kind;
import io.micrometer.observation.transport.ReceiverContext;
import io.micrometer.observation.transport.SenderContext;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.util.function.SingletonSupplier;

/** Reports waits, blocks and jobs to Micrometer, which makes timers, counters and spans of them. */
final class Observations {
    private static final Observation.Event LOST = Observation.Event.of("lost");

    private final Supplier<ObservationRegistry> registry;

    Observations(ObjectProvider<ObservationRegistry> bean) {
        registry = SingletonSupplier.of(() -> bean.getIfUnique(() -> ObservationRegistry.NOOP));
    }

    /** Times the wait for a lock. The first call of the result says whether it was granted, and later ones do nothing. */
    Consumer<Boolean> lockWait(String template) {
        Observation wait = Observation.createNotStarted("conclave.lock.wait", registry.get())
                .lowCardinalityKeyValue("name", template)
                .start();
        CompletableFuture<Boolean> end = new CompletableFuture<>();
        end.thenAccept(granted ->
                wait.lowCardinalityKeyValue("granted", granted.toString()).stop());
        return end::complete;
    }

    @Nullable
    Object block(String template, Grant grant, Observation.CheckedCallable<@Nullable Object, Throwable> code)
            throws Throwable {
        return observe(
                Observation.createNotStarted("conclave.block", registry.get()).lowCardinalityKeyValue("name", template),
                grant,
                code);
    }

    /** Continues the trace in the job's headers. */
    @Nullable
    Object job(Job job, Observation.CheckedCallable<@Nullable Object, Throwable> code) throws Throwable {
        ReceiverContext<Map<String, String>> context = new ReceiverContext<>(Map::get, Kind.CONSUMER);
        context.setCarrier(job.headers());
        return observe(
                Observation.createNotStarted("conclave.job", () -> context, registry.get())
                        .lowCardinalityKeyValue("queue", job.name()),
                job,
                code);
    }

    private static @Nullable Object observe(
            Observation observation, Grant grant, Observation.CheckedCallable<@Nullable Object, Throwable> code)
            throws Throwable {
        Observation.CheckedCallable<@Nullable Object, Throwable> counting = () -> {
            try {
                return code.call();
            } finally {
                if (isLost(grant)) {
                    observation.event(LOST);
                }
            }
        };
        return observation.observeChecked(counting);
    }

    private static boolean isLost(Grant grant) {
        try {
            grant.check();
            return false;
        } catch (ConclaveException e) {
            return e instanceof LostException;
        }
    }

    /** Returns the headers that pass the calling thread's trace to a job. */
    Map<String, String> jobHeaders() {
        Map<String, String> headers = new HashMap<>();
        SenderContext<Map<String, String>> context =
                new SenderContext<>((carrier, name, value) -> headers.put(name, value), Kind.PRODUCER);
        context.setCarrier(headers);
        Observation.start("conclave.job.send", () -> context, registry.get()).stop();
        return headers;
    }
}
