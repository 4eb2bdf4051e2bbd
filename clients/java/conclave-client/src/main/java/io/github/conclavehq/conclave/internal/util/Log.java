package io.github.conclavehq.conclave.internal.util;

import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** Passes records to the application's logger on a thread of its own, because a logger can block. */
public final class Log {
    private static final int CAPACITY = 1024;

    private final System.Logger logger;
    private final ThreadPoolExecutor writer = new ThreadPoolExecutor(
            1, 1, Threads.IDLE_SECONDS, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), Threads.daemons("conclave-log"));
    private final AtomicInteger dropped = new AtomicInteger();
    private final Set<String> warned = ConcurrentHashMap.newKeySet();

    public Log(System.Logger logger) {
        this.logger = logger;
        writer.allowCoreThreadTimeOut(true);
    }

    public void debug(String message) {
        add(System.Logger.Level.DEBUG, message, null, CAPACITY / 4);
    }

    public void warn(String message) {
        warn(message, null);
    }

    public void warn(String message, @Nullable Throwable cause) {
        add(System.Logger.Level.WARNING, message, cause, CAPACITY / 2);
    }

    public void warnOnce(String message) {
        if (warned.add(message)) {
            warn(message);
        }
    }

    /** Logs a retry, as a warning if the failure is persistent. */
    public void retry(boolean persistent, String message) {
        if (persistent) {
            warn(message);
        } else {
            debug(message);
        }
    }

    public void error(String message, @Nullable Throwable cause) {
        add(System.Logger.Level.ERROR, message, cause, CAPACITY);
    }

    /** Calls the observer in the order of the records, unless the backlog is full. */
    public void offer(Runnable call) {
        if (writer.getQueue().size() < CAPACITY * 3 / 4) {
            queue(call);
        }
    }

    /** Like {@link #offer}, for the end of an operation, which must not be dropped. */
    public void queue(Runnable call) {
        writer.execute(call);
    }

    /** Waits briefly for the records so far, because the process may be about to exit. */
    public void flush() {
        Threads.join(CompletableFuture.runAsync(() -> {}, writer), 250);
    }

    /** Each level has its own limit, so that a backlog leaves capacity for errors. */
    private void add(System.Logger.Level level, String message, @Nullable Throwable cause, int limit) {
        if (writer.getQueue().size() >= limit) {
            dropped.addAndGet(level == System.Logger.Level.DEBUG ? 0 : 1);
            return;
        }
        writer.execute(() -> {
            logger.log(level, message, cause);
            int missing = dropped.getAndSet(0);
            if (missing > 0) {
                logger.log(System.Logger.Level.WARNING, missing + " records were dropped, because the logger is slow");
            }
        });
    }
}
