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

/** The hold of one run of a task, and the block of its thread. */
final class TaskLock implements SimpleLock {
    private static final System.Logger LOG = System.getLogger(TaskLock.class.getPackageName());
    private static final Duration MIN_LEASE = Duration.ofMillis(100);
    private static final Duration MAX_LEASE = Duration.ofHours(24);

    private final Conclave client;
    private final Hold hold;
    private final Block block;

    /** Completing it cancels the warning about {@code lockAtMostFor}. */
    private CompletableFuture<Boolean> inTime = new CompletableFuture<>();

    private boolean marked;
    private boolean unlocked;

    TaskLock(Conclave client, Hold hold, LockConfiguration configuration) {
        this.client = client;
        this.hold = hold;
        mark(configuration);
        block = hold.enter();
        warnAfter(configuration.getLockAtMostFor());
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
            long lease = client.grantLease(least.compareTo(MIN_LEASE) < 0 ? MIN_LEASE : least);
            String until = configuration.getLockAtLeastUntil().toString();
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

    /** Returns this lock, or nothing if it was lost. In either case, it must still be unlocked. */
    @Override
    public synchronized Optional<SimpleLock> extend(Duration lockAtMostFor, Duration lockAtLeastFor) {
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
        warnAfter(lockAtMostFor);
        return Optional.of(this);
    }

    /** Releases the hold, but only after the calling thread's Spring transaction, if there is one. */
    @Override
    public synchronized void unlock() {
        if (unlocked) {
            throw new IllegalStateException(hold + " is already unlocked");
        }
        unlocked = true;
        inTime.complete(true);
        if (!AfterTransaction.defer(this::release)) {
            release();
        }
    }

    private void release() {
        block.close();
        try {
            hold.close();
        } catch (LostException e) {
            throw new LockException(hold + " was lost while its task ran: " + e.getMessage(), e);
        } catch (ConclaveException e) { // the release continues in the background
            LOG.log(Level.WARNING, "the release of " + hold + " was not confirmed: " + e.getMessage());
        }
    }
}
