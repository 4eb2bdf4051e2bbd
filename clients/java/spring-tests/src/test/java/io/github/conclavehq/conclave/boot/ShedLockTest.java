package io.github.conclavehq.conclave.boot;

import static io.github.conclavehq.conclave.boot.Applications.assertFails;
import static io.github.conclavehq.conclave.boot.Applications.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.Block;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.Hold;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.Tenure;
import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.shedlock.ConclaveLockProvider;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockExtender;
import net.javacrumbs.shedlock.core.LockProvider;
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

    private static void execute(Conclave client, Duration most, Runnable task) {
        LockProvider provider = new ConclaveLockProvider(client);
        new DefaultLockingTaskExecutor(configuration -> provider.lock(configuration))
                .executeWithLock(task, new LockConfiguration(Instant.now(), "task", most, Duration.ZERO));
    }

    @Test
    void directLockBelongsToNoThread(Conclave client) {
        SimpleLock lock = lock(client, Duration.ofMinutes(1), Duration.ZERO).orElseThrow();
        assertEquals(List.of(), Tenure.ofCurrentThread());
        CompletableFuture.runAsync(lock::unlock).join();

        AtomicReference<List<String>> names = new AtomicReference<>();
        execute(client, Duration.ofMinutes(1), () -> {
            SimpleLock inner = new ConclaveLockProvider(client)
                    .lock(new LockConfiguration(Instant.now(), "inner", Duration.ofMinutes(1), Duration.ZERO))
                    .orElseThrow();
            LockExtender.extendActiveLock(Duration.ofMinutes(1), Duration.ZERO);
            names.set(Block.grants().stream().map(grant -> grant.name()).toList());
            inner.unlock();
        });
        assertEquals(List.of("shedlock/task"), names.get());
        assertEquals(List.of(), Block.grants());
    }

    @Test
    void lockOutlastsLockAtMostFor(Sandbox sandbox) {
        execute(sandbox.client(), Duration.ofMillis(1), () -> {
            Hold.current().sleep(Duration.ofMillis(50));
            assertFalse(runs(sandbox.client()));
            assertFalse(runs(sandbox.connect()));
        });
        assertThrows(IllegalStateException.class, Hold::current);
        assertTrue(runs(sandbox.connect()));
    }

    @Test
    void lockAtLeastForOutlastsTheTask(Sandbox sandbox) {
        lock(sandbox.client(), Duration.ofHours(2), Duration.ofHours(1))
                .orElseThrow()
                .unlock();
        assertFalse(runs(sandbox.connect()));
        sandbox.skip(Duration.ofMinutes(62));
        eventually(() -> runs(sandbox.connect()));
        assertFails("at most 24 hours", () -> lock(sandbox.client(), Duration.ofDays(3), Duration.ofDays(2)));
    }

    /** A start in the past imitates a long wait for the grant. */
    @Test
    void lockAtLeastForCountsFromTheGrant(Conclave client) {
        Duration hour = Duration.ofHours(1);
        new ConclaveLockProvider(client)
                .lock(new LockConfiguration(Instant.now().minus(hour), "task", hour, hour))
                .orElseThrow()
                .unlock();
        assertFalse(runs(client));
    }

    /** The key's lease has a margin for a slow write, and an outage extends it. */
    @Test
    void lockAtLeastForEndsByTheClock(Sandbox sandbox) {
        lock(sandbox.client(), Duration.ofMinutes(1), Duration.ofMillis(1))
                .orElseThrow()
                .unlock();
        sandbox.skip(Duration.ofSeconds(5));
        eventually(() -> runs(sandbox.connect()));
        assertTrue(sandbox.client().get("shedlock/task").isPresent());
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
        AtomicInteger ended = new AtomicInteger();
        assertThrows(
                LockException.class,
                () -> execute(sandbox.client(), Duration.ofMinutes(1), () -> {
                    sandbox.breakLock("shedlock/task");
                    assertThrows(LostException.class, Hold.current()::verify);
                    assertThrows(
                            LockExtender.LockCanNotBeExtendedException.class,
                            () -> LockExtender.extendActiveLock(Duration.ofMinutes(1), Duration.ZERO));
                    ended.incrementAndGet();
                }));
        assertEquals(1, ended.get());
        assertEquals(List.of(), Block.grants());
    }

    @Test
    void outageIsNoSkip(Sandbox sandbox) throws IOException {
        try (var unused = new java.net.Socket()) {
            unused.bind(new java.net.InetSocketAddress("127.0.0.1", 0));
            try (Conclave client = sandbox.builder()
                    .endpoints("127.0.0.1:" + unused.getLocalPort())
                    .timeout(Duration.ofMillis(200))
                    .build()) {
                assertThrows(LockException.class, () -> runs(client));
            }
        }
    }
}
