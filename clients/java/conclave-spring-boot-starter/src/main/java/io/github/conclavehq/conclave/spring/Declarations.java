package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.AuthException;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.OutcomeUnknownException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.UnavailableException;
import java.math.BigDecimal;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/** Stores the listeners' schedules and time limits in the cluster. Neither an outage nor a limit stops the start. */
final class Declarations {
    private static final Log LOG = LogFactory.getLog(Declarations.class);
    private static final Duration PATIENCE = Duration.ofSeconds(2);

    private final Conclave client;
    private final BooleanSupplier running;
    private final List<Runnable> all = new ArrayList<>();

    Declarations(Conclave client, BooleanSupplier running) {
        this.client = client.withTimeout(PATIENCE);
        this.running = running;
    }

    void addSchedule(Consumer<Conclave> store) {
        all.add(() -> store.accept(client));
    }

    void addTimeout(String queue, Duration timeout) {
        String request = "{\"queue\":\"" + queue.replaceAll("[\"\\\\]", "\\\\$0") + "\",\"jobTimeout\":\""
                + BigDecimal.valueOf(timeout.toMillis(), 3).toPlainString() + "s\"}";
        all.add(() -> client.call("QueueFlowService/SetQueuePolicy", request));
    }

    /** Fails for a mistake of the application. After other errors, it returns, and tries again in the background. */
    void store() {
        store(all, error -> {
            throw error;
        });
    }

    private void store(List<Runnable> steps, Consumer<ConclaveException> onMistake) {
        List<Runnable> left = new ArrayList<>();
        boolean outage = false;
        for (Runnable step : steps) {
            try {
                if (outage) {
                    left.add(step);
                } else {
                    step.run();
                }
            } catch (ConclaveException e) {
                if (e instanceof AuthException
                        || e.reason() == Reason.INVALID_ARGUMENT
                        || e.reason() == Reason.NAMESPACE_NOT_FOUND) {
                    onMistake.accept(e);
                } else {
                    LOG.warn("cannot store a listener's schedule or time limit yet, retrying: " + e.getMessage());
                    outage = e instanceof UnavailableException || e instanceof OutcomeUnknownException;
                    left.add(step);
                }
            }
        }
        if (!left.isEmpty()) {
            CompletableFuture.delayedExecutor(PATIENCE.toSeconds(), TimeUnit.SECONDS)
                    .execute(() -> retry(left));
        }
    }

    private void retry(List<Runnable> steps) {
        if (running.getAsBoolean()) {
            store(
                    steps,
                    error -> LOG.error(
                            "the cluster has rejected a listener's schedule or time limit; correct that, and restart the application",
                            error));
        }
    }
}
