package io.github.conclavehq.conclave.shedlock;

import io.github.conclavehq.conclave.Block;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Hold;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.Op;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;
import org.jspecify.annotations.Nullable;

/** The hold of one run of a task. */
final class TaskLock {
    private static final System.Logger LOG = System.getLogger(TaskLock.class.getPackageName());
    private static final Duration MAX_LEASE = Duration.ofHours(24);

    /** The key is written after its lease is granted, which must outlast a slow write. */
    private static final Duration LEASE_MARGIN = Duration.ofMinutes(1);

    private final Conclave client;
    private final Hold hold;
    private final @Nullable Block block;

    /** Completing it cancels the warning about {@code lockAtMostFor}. */
    private CompletableFuture<Boolean> inTime = new CompletableFuture<>();

    private boolean marked;

    /** The only handle that may extend or unlock. */
    private @Nullable Handle current;

    private TaskLock(Conclave client, Hold hold, LockConfiguration configuration) {
        this.client = client;
        this.hold = hold;
        mark(configuration);
        block = TaskThread.isCurrent() ? hold.enter() : null;
    }

    static SimpleLock of(Conclave client, Hold hold, LockConfiguration configuration) {
        return new TaskLock(client, hold, configuration).nextHandle(configuration.getLockAtMostFor());
    }

    private final class Handle implements SimpleLock {
        @Override
        public Optional<SimpleLock> extend(Duration lockAtMostFor, Duration lockAtLeastFor) {
            return TaskLock.this.extend(this, lockAtMostFor, lockAtLeastFor);
        }

        @Override
        public void unlock() {
            TaskLock.this.unlock(this);
        }
    }

    private synchronized SimpleLock nextHandle(Duration lockAtMostFor) {
        warnAfter(lockAtMostFor);
        current = new Handle();
        return current;
    }

    private void requireCurrent(Handle handle) {
        if (handle != current) {
            throw new IllegalStateException(hold + " has already been unlocked or extended");
        }
    }

    static void validate(LockConfiguration configuration) {
        if (configuration.getLockAtLeastFor().compareTo(MAX_LEASE) > 0) {
            throw new IllegalArgumentException(
                    "lockAtLeastFor of \"" + configuration.getName() + "\" may be at most 24 hours");
        }
    }

    /** Writes the key that keeps the task from running again too soon. It has its own lease, to outlast a crash. */
    private void mark(LockConfiguration configuration) {
        Duration least = configuration.getLockAtLeastFor();
        if (!least.isZero()) {
            String until = ClockProvider.now().plus(least).toString();
            Duration ttl = least.plus(LEASE_MARGIN);
            long lease = client.grantLease(ttl.compareTo(MAX_LEASE) > 0 ? MAX_LEASE : ttl);
            client.txn()
                    .guard(hold.guard())
                    .then(Op.put(hold.name(), until, lease))
                    .commit();
        } else if (marked) {
            client.delete(hold.name(), hold.guard());
        }
        marked = !least.isZero();
    }

    private void warnAfter(Duration most) {
        inTime.complete(true);
        inTime = new CompletableFuture<>();
        inTime.completeOnTimeout(false, most.toMillis(), TimeUnit.MILLISECONDS).thenAcceptAsync(ended -> {
            if (!ended) {
                LOG.log(Level.WARNING, "the task of " + hold + " has run for over lockAtMostFor, and keeps its lock");
            }
        });
    }

    /** Returns the next handle. If the lock was lost, it returns nothing, and the old handle must still be unlocked. */
    private synchronized Optional<SimpleLock> extend(Handle handle, Duration lockAtMostFor, Duration lockAtLeastFor) {
        requireCurrent(handle);
        LockConfiguration next = new LockConfiguration(ClockProvider.now(), hold.name(), lockAtMostFor, lockAtLeastFor);
        validate(next);
        try {
            hold.check();
            mark(next);
        } catch (ConclaveException e) {
            if (hold.isHeld()) {
                throw new LockException("cannot extend " + hold + ": " + e.getMessage(), e);
            }
            return Optional.empty();
        }
        return Optional.of(nextHandle(lockAtMostFor));
    }

    /** Releases the hold, but only after the calling thread's Spring transaction, if there is one. */
    private synchronized void unlock(Handle handle) {
        requireCurrent(handle);
        current = null;
        inTime.complete(true);
        if (!AfterTransaction.defer(this::release)) {
            release();
        }
    }

    private void release() {
        if (block != null) {
            block.close();
        }
        try {
            hold.close();
        } catch (LostException e) {
            throw new LockException(hold + " was lost while its task ran: " + e.getMessage(), e);
        } catch (ConclaveException e) { // the release continues in the background
            LOG.log(Level.WARNING, "the release of " + hold + " was not confirmed: " + e.getMessage());
        }
    }
}
