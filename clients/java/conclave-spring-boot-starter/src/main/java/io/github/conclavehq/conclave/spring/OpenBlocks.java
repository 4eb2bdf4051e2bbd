package io.github.conclavehq.conclave.spring;

import io.micrometer.observation.Observation;
import java.util.concurrent.TimeUnit;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.context.SmartLifecycle;

/**
 * Delays the end of the application until the annotated methods have returned. Spring does not wait for scheduled tasks
 * on virtual threads, and would close the client and the database's pool under them.
 */
final class OpenBlocks implements SmartLifecycle, MethodInterceptor {
    private static final Log LOG = LogFactory.getLog(OpenBlocks.class);
    private static final long PATIENCE_NANOS = TimeUnit.SECONDS.toNanos(20);

    private int open;
    private volatile boolean running;

    @Nullable
    Object during(Observation.CheckedCallable<@Nullable Object, Throwable> block) throws Throwable {
        count(1);
        try {
            return block.call();
        } finally {
            count(-1);
        }
    }

    @Override
    public @Nullable Object invoke(MethodInvocation call) throws Throwable {
        return during(call::proceed);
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
    public synchronized void stop() {
        running = false;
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
