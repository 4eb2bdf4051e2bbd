package io.github.conclavehq.conclave.spring;

import io.micrometer.observation.Observation;
import java.util.concurrent.TimeUnit;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.context.SmartLifecycle;

/**
 * Delays the end of the application until the annotated methods have returned. Spring does not wait for scheduled tasks
 * on virtual threads, and would close the client and the database's pool under them.
 */
final class OpenBlocks implements SmartLifecycle {
    private static final Log LOG = LogFactory.getLog(OpenBlocks.class);
    private static final long PATIENCE_NANOS = TimeUnit.SECONDS.toNanos(20);

    private final ObjectProvider<JobListeners> listeners;
    private int open;
    private volatile boolean running;

    OpenBlocks(ObjectProvider<JobListeners> listeners) {
        this.listeners = listeners;
    }

    @Nullable
    Object during(Observation.CheckedCallable<@Nullable Object, Throwable> block) throws Throwable {
        count(1);
        try {
            return block.call();
        } finally {
            count(-1);
        }
    }

    private synchronized void count(int change) {
        open += change;
        notifyAll();
    }

    @Override
    public int getPhase() {
        return 0; // after the web server and the schedulers
    }

    @Override
    public void start() {
        running = true;
    }

    @Override
    public void stop() {
        running = false;
        listeners.getObject().stop(); // their grace may exceed the time that Spring gives their phase
        awaitBlocks();
    }

    private synchronized void awaitBlocks() {
        try {
            for (long end = System.nanoTime() + PATIENCE_NANOS; open > 0 && end - System.nanoTime() > 0; ) {
                TimeUnit.NANOSECONDS.timedWait(this, end - System.nanoTime());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        if (open > 0) {
            LOG.warn("the application stops, although " + open + " calls still hold or await a lock or term");
        }
    }

    @Override
    public boolean isRunning() {
        return running;
    }
}
