package io.github.conclavehq.conclave.shedlock;

import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Hold;
import java.time.Instant;
import java.util.Objects;
import java.util.Optional;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.ExtensibleLockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;

/**
 * Holds a task's lock for as long as the task runs, and for at most the client's TTL after its process has died. So
 * {@code lockAtMostFor} only causes a warning. A task that ShedLock runs is a block of the hold, which
 * {@link Hold#current} returns, and which the SQL fence covers. A direct call of {@link #lock} opens no block, because
 * its result belongs to no thread.
 */
public final class ConclaveLockProvider implements ExtensibleLockProvider {
    /** Precedes a task's name in that of its mutex, and of the key that implements {@code lockAtLeastFor}. */
    public static final String PREFIX = "shedlock/";

    private final Conclave client;

    /** Returns a provider that uses a client, and does not close it. */
    public ConclaveLockProvider(Conclave client) {
        this.client = Objects.requireNonNull(client);
    }

    /** Returns nothing if the task runs elsewhere or has run too recently, and throws during an outage. */
    @Override
    public Optional<SimpleLock> lock(LockConfiguration configuration) {
        TaskLock.validate(configuration);
        String name = PREFIX + configuration.getName();
        try {
            return client.mutex(name).tryAcquire().flatMap(hold -> begin(hold, configuration));
        } catch (ConclaveException e) {
            throw new LockException("cannot lock \"" + name + "\": " + e.getMessage(), e);
        }
    }

    private Optional<SimpleLock> begin(Hold hold, LockConfiguration configuration) {
        hold.detach(); // the caller of lock could not do that
        try {
            // The key has the end of lockAtLeastFor, because an outage extends its lease.
            Optional<Instant> until = client.get(hold.name()).map(key -> Instant.parse(key.text()));
            if (until.filter(ClockProvider.now()::isBefore).isEmpty()) {
                return Optional.of(TaskLock.of(client, hold, configuration));
            }
        } catch (RuntimeException e) {
            try (hold) {
                throw e;
            }
        }
        hold.release();
        return Optional.empty();
    }
}
