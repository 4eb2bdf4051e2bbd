package io.github.conclavehq.conclave.boot;

import static io.github.conclavehq.conclave.boot.Applications.assertFails;
import static io.github.conclavehq.conclave.boot.Applications.eventually;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.Hold;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.shedlock.ConclaveLockProvider;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@ConclaveTest
@Timeout(120)
final class ShedLockTest {
    private static Optional<SimpleLock> lock(Conclave client, Duration most, Duration least) {
        return new ConclaveLockProvider(client).lock(new LockConfiguration(Instant.now(), "task", most, least));
    }

    private static boolean runs(Conclave client) {
        Optional<SimpleLock> lock = lock(client, Duration.ofMinutes(1), Duration.ZERO);
        lock.ifPresent(SimpleLock::unlock);
        return lock.isPresent();
    }

    @Test
    void lockOutlastsLockAtMostFor(Sandbox sandbox) {
        SimpleLock lock =
                lock(sandbox.client(), Duration.ofMillis(1), Duration.ZERO).orElseThrow();
        Hold.current().sleep(Duration.ofMillis(50));
        assertFalse(runs(sandbox.client()));
        assertFalse(runs(sandbox.connect()));
        lock.unlock();
        assertThrows(IllegalStateException.class, Hold::current);
        assertTrue(runs(sandbox.connect()));
    }

    @Test
    void lockAtLeastForOutlastsTheTask(Sandbox sandbox) {
        lock(sandbox.client(), Duration.ofHours(2), Duration.ofHours(1))
                .orElseThrow()
                .unlock();
        assertFalse(runs(sandbox.connect()));
        sandbox.skip(Duration.ofMinutes(61));
        eventually(() -> runs(sandbox.connect()));
        assertFails("at most 24 hours", () -> lock(sandbox.client(), Duration.ofDays(3), Duration.ofDays(2)));
    }

    /** An outage delays the expiry of the key's lease, which a start in the past imitates. */
    @Test
    void lockAtLeastForEndsByTheClock(Conclave client) {
        Duration hour = Duration.ofHours(1);
        new ConclaveLockProvider(client)
                .lock(new LockConfiguration(Instant.now().minus(hour), "task", hour, hour))
                .orElseThrow()
                .unlock();
        assertTrue(client.get("shedlock/task").isPresent());
        assertTrue(runs(client));
    }

    @Test
    void extendReplacesLockAtLeastFor(Conclave client) {
        lock(client, Duration.ofHours(2), Duration.ofHours(1))
                .orElseThrow()
                .extend(Duration.ofHours(2), Duration.ZERO)
                .orElseThrow()
                .unlock();
        lock(client, Duration.ofHours(2), Duration.ZERO)
                .orElseThrow()
                .extend(Duration.ofHours(2), Duration.ofHours(1))
                .orElseThrow()
                .unlock();
        assertFalse(runs(client));
    }

    @Test
    void lossIsReported(Sandbox sandbox) {
        SimpleLock lock =
                lock(sandbox.client(), Duration.ofMinutes(1), Duration.ZERO).orElseThrow();
        sandbox.breakLock("shedlock/task");
        assertThrows(LostException.class, Hold.current()::verify);
        assertTrue(lock.extend(Duration.ofMinutes(1), Duration.ZERO).isEmpty());
        assertThrows(LockException.class, lock::unlock);
    }

    @Test
    void outageIsNoSkip() throws IOException {
        try (var unused = new java.net.Socket()) {
            unused.bind(new java.net.InetSocketAddress("127.0.0.1", 0));
            try (Conclave client = Conclave.builder()
                    .endpoints("127.0.0.1:" + unused.getLocalPort())
                    .timeout(Duration.ofMillis(200))
                    .build()) {
                assertThrows(LockException.class, () -> runs(client));
            }
        }
    }
}
