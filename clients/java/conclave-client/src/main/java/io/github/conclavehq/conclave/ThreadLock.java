package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReadWriteLock;

/** A mutex as a {@link Lock}, whose holds belong to threads. */
record ThreadLock(Mutex mutex) implements Lock {
    /** Has a hold once for each call that has locked it, with any client. */
    private static final ThreadLocal<List<Hold>> LOCKED = ThreadLocal.withInitial(ArrayList::new);

    /** The two sides of one mutex. */
    record Pair(Lock readLock, Lock writeLock) implements ReadWriteLock {}

    /** Returns the holds that the calling thread has locked, and has yet to unlock. */
    static List<Hold> locked() {
        return LOCKED.get();
    }

    @Override
    public void lock() {
        Threads.uninterruptibly(() -> take(Time.FOREVER)); // after an interrupt, it joins the wait queue again
    }

    @Override
    public void lockInterruptibly() throws InterruptedException {
        take(Time.FOREVER);
    }

    @Override
    public boolean tryLock() {
        return Threads.uninterruptibly(() -> take(0));
    }

    @Override
    public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
        return take(Args.timeout(Duration.ofNanos(Math.max(0, unit.toNanos(time)))));
    }

    private boolean take(double waitMs) throws InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException();
        }
        try {
            if (waitMs == Time.FOREVER) {
                own(waitMs);
                return true;
            }
            return Mutex.unlessBusy(() -> own(waitMs)).isPresent();
        } catch (ConclaveException e) {
            if (Errors.is(e, Reason.INTERRUPTED) && Thread.interrupted()) {
                throw new InterruptedException("the wait for " + mutex + " was interrupted");
            }
            throw e;
        }
    }

    private Hold own(double waitMs) {
        var owned = mutex.own(waitMs);
        owned.locked++;
        locked().add(owned.hold);
        return owned.hold;
    }

    @Override
    public void unlock() {
        LocalLocks.Owned owned = mutex.find(own -> own.locked > 0 && own.task == LocalLocks.taskDepth());
        if (owned == null) {
            throw new IllegalMonitorStateException("this thread does not hold " + mutex);
        }
        owned.locked--;
        locked().remove(owned.hold);
        ConclaveException loss = mutex.disown(owned);
        if (loss != null) {
            throw new LostException(loss.reason(), loss.getMessage(), null);
        }
    }

    @Override
    public Condition newCondition() {
        throw new UnsupportedOperationException("a distributed lock has no conditions");
    }
}
