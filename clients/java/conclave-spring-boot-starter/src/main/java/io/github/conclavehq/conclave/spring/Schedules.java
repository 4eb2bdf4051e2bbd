package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.OutcomeUnknownException;
import io.github.conclavehq.conclave.UnavailableException;
import java.time.Duration;
import java.time.ZoneId;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/** Creates or replaces the schedules of the listeners. Each is named {@code spring/QUEUE}. */
record Schedules(Conclave client, BooleanSupplier running, List<Runnable> setters) {
    private static final Log LOG = LogFactory.getLog(Schedules.class);
    private static final Duration PATIENCE = Duration.ofSeconds(2);

    void add(String queue, String cron, ZoneId zone) {
        setters.add(() -> client.withTimeout(PATIENCE)
                .schedule("spring/" + queue)
                .zone(zone)
                .noOverlap()
                .set(cron, queue, NewJob.of("")));
    }

    /** Fails if the cluster rejects a schedule. During an outage, it returns, and tries again in the background. */
    void set() {
        try {
            setters.forEach(Runnable::run);
        } catch (UnavailableException | OutcomeUnknownException e) {
            LOG.warn("cannot set the schedules yet, retrying: " + e.getMessage());
            CompletableFuture.delayedExecutor(PATIENCE.toSeconds(), TimeUnit.SECONDS)
                    .execute(this::retry);
        }
    }

    private void retry() {
        try {
            if (running.getAsBoolean()) {
                set();
            }
        } catch (ConclaveException e) {
            LOG.error("the cluster has rejected a schedule; correct that, and restart the application", e);
        }
    }
}
