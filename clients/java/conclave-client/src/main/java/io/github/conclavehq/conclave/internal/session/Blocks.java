package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/**
 * The application's code under one grant. While any of it runs, the grant is kept and its session is not revoked. If
 * it outlasts its time to stop, that is logged, and exitOnLoss ends the process.
 */
public final class Blocks {
    /** How long closing and workers wait for a block after its signal. */
    public static final double STOP_WAIT_MS = 2000;
    /** The intervals at which interrupts are repeated after a loss, and while the grant is kept. */
    private static final double LOST_INTERVAL_MS = 100;

    private static final double KEPT_INTERVAL_MS = 1000;

    private final GrantState grant;
    private final Rpc rpc;
    /** Interrupts each block that has a thread. */
    private final Set<Runnable> entered = ConcurrentHashMap.newKeySet(1);
    /** Their number, plus that of the tasks that wait in an executor. */
    private int open;

    private CompletableFuture<@Nullable Void> idle = CompletableFuture.completedFuture(null);
    /** With exitOnLoss, a hold or term counts as running code until it is released. */
    private boolean counted;

    private boolean sealed;
    private boolean reported;
    private volatile @Nullable Time signaled;
    private @Nullable Future<?> overrunTimer;
    private @Nullable Future<?> interruptTimer;

    Blocks(GrantState grant) {
        this.grant = grant;
        rpc = grant.lease.rpc;
    }

    /** Counts a piece of code, unless the grant is being released. */
    public synchronized boolean begin() {
        if (!sealed && open++ == 0) {
            idle = new CompletableFuture<>();
            update();
        }
        return !sealed;
    }

    public void end() {
        CompletableFuture<@Nullable Void> ended;
        synchronized (this) {
            if (--open > 0) {
                return;
            }
            ended = idle;
            update();
        }
        ended.complete(null);
    }

    public void attach(Runnable interrupt) {
        entered.add(interrupt);
    }

    public void detach(Runnable interrupt) {
        entered.remove(interrupt);
    }

    public synchronized void count(boolean running) {
        counted = running;
        update();
    }

    /** Completes when no code runs. */
    public synchronized CompletableFuture<?> idle() {
        return idle;
    }

    /** Waits until no code runs, even if the thread is interrupted, and then admits no more. */
    public void drain() {
        while (true) {
            Threads.join(idle(), Time.FOREVER);
            synchronized (this) {
                if (open == 0) {
                    sealed = true;
                    return;
                }
            }
        }
    }

    /** Records a release. Code that still runs does so by the application's choice. */
    public synchronized void dismiss() {
        sealed = true;
        update();
    }

    /** Reports whether the code ends within {@link #STOP_WAIT_MS} of its signal. */
    boolean stops() {
        Time since = signaled;
        return Threads.join(idle(), STOP_WAIT_MS - (since == null ? 0 : since.ageMs()));
    }

    private boolean running() {
        return !sealed && (open > 0 || counted);
    }

    private void update() {
        if (running()) {
            grant.lease.running.add(this);
        } else {
            grant.lease.running.remove(this);
            grant.lease.abandonment.startIfDue();
        }
        reschedule();
    }

    void signaled() {
        signaled = Time.now();
        reschedule();
    }

    /** Applies the current time to stop, and starts the interrupts if they are due. */
    synchronized void reschedule() {
        Threads.cancel(overrunTimer);
        Threads.cancel(interruptTimer);
        if (!running() || !grant.signal.aborted() || grant.signal.reason() == Errors.RELEASED) {
            return;
        }
        if (grant.lifetime.aborted() && !reported) {
            overrunTimer = rpc.threads.after(grant.stopInMs(), this::checkOverrun);
        }
        if (rpc.config.interruptOnLoss()) {
            interruptTimer = rpc.threads.after(0, this::interrupt);
        }
    }

    /** Interrupts the threads again and again, because code can consume an interrupt. */
    private synchronized void interrupt() {
        if (!running() || open == 0) {
            return;
        }
        // An interrupt closes the thread's channel, which can block.
        rpc.threads.run(() -> entered.forEach(Runnable::run));
        boolean lost = grant.lifetime.aborted() && grant.lifetime.reason() instanceof LostException;
        double intervalMs = lost ? Math.min(LOST_INTERVAL_MS, grant.lease.deadline.reserveMs() / 4) : KEPT_INTERVAL_MS;
        Threads.cancel(interruptTimer);
        interruptTimer = rpc.threads.after(Math.max(intervalMs, 5), this::interrupt);
    }

    private synchronized void checkOverrun() {
        if (!running() || reported || grant.acked()) {
            return;
        }
        if (grant.stopInMs() > 0) {
            overrunTimer = rpc.threads.after(grant.stopInMs(), this::checkOverrun);
            return;
        }
        reported = true;
        String problem = "the code under " + grant.key + " did not stop in time, and may overlap with its successor: "
                + grant.lifetime.reason().getMessage();
        rpc.log.error(problem, null);
        if (rpc.config.exitOnLoss() && !grant.key.isClaim()) {
            Exit.now(problem, Math.min(50, grant.lease.deadline.reserveMs() / 3));
        }
    }
}
