package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Loop;
import io.github.conclavehq.conclave.Reason;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.availability.AvailabilityChangeEvent;
import org.springframework.boot.availability.LivenessState;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.SmartLifecycle;

/**
 * Runs loops of the client while the application runs. They start last, and stop before the web server. A loop that
 * fails, as for a missing permission, starts again after a pause. Its thread keeps the JVM alive meanwhile.
 */
abstract class Loops implements SmartLifecycle {
    private static final Log LOG = LogFactory.getLog(Loops.class);
    private static final int PAUSE_SECONDS = 10;

    private final ApplicationEventPublisher events;
    private final List<Supplier<? extends Loop>> starters = new ArrayList<>();
    private final List<CompletableFuture<?>> ends = new ArrayList<>();
    private volatile CompletableFuture<Boolean> stopping = CompletableFuture.completedFuture(true);

    Loops(ApplicationEventPublisher events) {
        this.events = events;
    }

    final synchronized void add(Supplier<? extends Loop> starter) {
        starters.add(starter);
        if (isRunning()) {
            launch(starter);
        }
    }

    @Override
    public synchronized void start() {
        stopping = new CompletableFuture<>();
        ends.clear();
        starters.forEach(this::launch);
    }

    private void launch(Supplier<? extends Loop> starter) {
        Loop first = starter.get(); // here, so that invalid settings fail the start
        CompletableFuture<Boolean> stop = stopping;
        ends.add(CompletableFuture.runAsync(() -> supervise(first, starter, stop), task -> {
            Thread thread = new Thread(task, "conclave supervisor of " + first);
            thread.setDaemon(false);
            thread.start();
        }));
    }

    private void supervise(Loop first, Supplier<? extends Loop> starter, CompletableFuture<Boolean> stop) {
        for (Loop loop = first; ; loop = starter.get()) {
            CompletableFuture<@Nullable Throwable> failure =
                    loop.whenEnded().<@Nullable Throwable>handle((none, e) -> e).toCompletableFuture();
            CompletableFuture.anyOf(failure, stop).join();
            if (stop.isDone()) {
                end(loop);
                return;
            }
            Throwable error = failure.join();
            if (error == null) {
                return; // the client was closed
            }
            if (error.getCause() instanceof ConclaveException own && own.reason() == Reason.HANDLERS_ABANDONED) {
                AvailabilityChangeEvent.publish(events, own, LivenessState.BROKEN); // only a restart ends their threads
                return;
            }
            LOG.error(loop + " has failed, and starts again in " + PAUSE_SECONDS + " s: " + error.getMessage());
            if (stop.copy()
                    .completeOnTimeout(false, PAUSE_SECONDS, TimeUnit.SECONDS)
                    .join()) {
                return;
            }
        }
    }

    /** Returns a future that completes when the current run begins to stop. */
    final CompletableFuture<Boolean> stopping() {
        return stopping.copy();
    }

    /** Stops a loop, and waits for its end. */
    void end(Loop loop) {
        loop.close();
    }

    @Override
    public final synchronized void stop(Runnable callback) {
        stopping.complete(true);
        CompletableFuture.allOf(ends.toArray(new CompletableFuture<?>[0])).whenComplete((none, e) -> callback.run());
    }

    @Override
    public final void stop() {
        CompletableFuture<Boolean> stopped = new CompletableFuture<>();
        stop(() -> stopped.complete(true));
        stopped.join();
    }

    @Override
    public final boolean isRunning() {
        return !stopping.isDone();
    }
}
