package io.github.conclavehq.conclave.internal.util;

import java.util.Collection;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.ForkJoinTask;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Phaser;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * The client's own platform threads, which the application cannot exhaust. They are daemons, and end when they have
 * been idle for a while, because timers for blocks and presence streams can outlast the client's close.
 */
public final class Threads {
    static final long IDLE_SECONDS = 3;
    private static final int FEW = 8;

    private final ScheduledThreadPoolExecutor timer = new ScheduledThreadPoolExecutor(1, daemons("conclave-timer"));
    private final Executor pool = pool(daemons("conclave-io"));
    private final ThreadPoolExecutor few = new ThreadPoolExecutor(
            FEW, FEW, IDLE_SECONDS, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), daemons("conclave-registry"));

    public Threads() {
        timer.setRemoveOnCancelPolicy(true);
        timer.setKeepAliveTime(IDLE_SECONDS, TimeUnit.SECONDS);
        timer.allowCoreThreadTimeOut(true);
        few.allowCoreThreadTimeOut(true);
    }

    public static ThreadFactory daemons(String name) {
        return task -> {
            Thread thread = new Thread(null, task, name, 0, false);
            thread.setDaemon(true);
            return thread;
        };
    }

    /** Returns a pool in which no task waits for another. */
    public static ExecutorService pool(ThreadFactory factory) {
        return new ThreadPoolExecutor(
                0, Integer.MAX_VALUE, IDLE_SECONDS, TimeUnit.SECONDS, new SynchronousQueue<>(), factory);
    }

    /** Starts a task that may block. */
    public void run(Runnable task) {
        pool.execute(task);
    }

    /** Runs a step of a registration on one of a few threads. No grant depends on it, so it can wait for others. */
    public void queue(Runnable step) {
        few.execute(step);
    }

    public <T> CompletableFuture<T> supply(Supplier<T> task) {
        return CompletableFuture.supplyAsync(task, pool);
    }

    /** Runs a task on the timer's thread. It must not block, and must not call the application. */
    public Future<?> after(double ms, Runnable task) {
        return timer.schedule(task, (long) (ms * 1e6), TimeUnit.NANOSECONDS);
    }

    public static void cancel(@Nullable Future<?> timer) {
        if (timer != null) {
            timer.cancel(false);
        }
    }

    /** A wait that an interrupt ends. */
    public interface Interruptible<T> {
        T await() throws InterruptedException;
    }

    /** Repeats a wait after each interrupt, and keeps the flag. */
    public static <T> T uninterruptibly(Interruptible<T> wait) {
        boolean interrupted = false;
        try {
            while (true) {
                try {
                    return wait.await();
                } catch (InterruptedException e) {
                    interrupted = true;
                }
            }
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /** Like {@link #await}, but an interrupt does not end the wait. */
    public static boolean join(CompletableFuture<?> future, double ms) {
        double deadline = Time.ms() + ms;
        return future.isDone() || uninterruptibly(() -> await(future, deadline - Time.ms()));
    }

    /**
     * Reports whether a future completes within a time. In the common pool, its own methods would run other tasks on
     * this thread meanwhile, and those could re-enter the thread's locks.
     */
    public static boolean await(CompletableFuture<?> future, double ms) throws InterruptedException {
        Phaser done = new Phaser(1);
        future.whenComplete((value, error) -> done.arrive());
        // JDK 17 can leave a blocked worker's forked task without a thread. Each new wait wakes an idle one.
        double slice = ForkJoinTask.inForkJoinPool() ? 100 : Time.FOREVER;
        for (double left = Math.max(0, ms); ; left -= slice) {
            try {
                done.awaitAdvanceInterruptibly(0, (long) (Math.min(left, slice) * 1e6), TimeUnit.NANOSECONDS);
                return true;
            } catch (TimeoutException | RejectedExecutionException e) {
                if (e instanceof RejectedExecutionException) { // the pool has no spare thread left
                    Thread.sleep((long) Math.min(left, slice));
                }
                if (left <= slice) {
                    return future.isDone();
                }
            }
        }
    }

    public static CompletableFuture<Void> all(Collection<? extends CompletableFuture<?>> futures) {
        return CompletableFuture.allOf(futures.toArray(new CompletableFuture<?>[0]));
    }
}
