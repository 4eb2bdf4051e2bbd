package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class LockTest extends ClientTestBase {
    private int unguarded;

    @Test
    void threadsExcludeEachOtherInOneSession() throws Exception {
        List<Future<?>> threads = new ArrayList<>();
        Set<Long> sessions = ConcurrentHashMap.newKeySet();
        for (int i = 0; i < 24; i++) {
            threads.add(pool.submit(() -> IntStream.range(0, 10)
                    .forEach(round -> client.mutex("m").run(hold -> {
                        int before = unguarded;
                        sessions.add(hold.state.lease.id);
                        client.put("k", "v", hold.guard());
                        unguarded = before + 1;
                    }))));
        }
        for (Future<?> thread : threads) {
            thread.get();
        }
        assertEquals(240, unguarded);
        assertEquals(1, sessions.size());
    }

    @Test
    void waitersTimeOutAndLeaveTheLockUsable() throws Exception {
        Hold first = rival.mutex("m").acquire();
        List<Future<Long>> waiters = IntStream.range(0, 8)
                .mapToObj(i -> pool.submit(() -> client.withLock("m", Hold::token)))
                .toList();
        awaitWaiters("m", 8);
        fails(
                Reason.WAIT_TIMEOUT,
                () -> client.mutex("m").timeout(Duration.ofMillis(50)).acquire());
        first.close();
        for (Future<Long> waiter : waiters) {
            assertTrue(waiter.get() > first.token());
        }
        client.mutex("m").acquire().close();
    }

    @Test
    void aBusyErrorNamesTheOption() {
        rival.mutex("m").acquire();
        String message = assertThrows(BusyException.class, client.mutex("m").timeout(Duration.ZERO)::acquire)
                .getMessage();
        assertTrue(message.contains("set a timeout"), message);
    }

    @Test
    void aThreadTakesItsLockAgain() {
        Lock lock = client.lock("m");
        lock.lock();
        client.mutex("m").run(outer -> {
            assertSame(outer, client.withLock("m", inner -> inner));
            assertTrue(lock.tryLock());
            lock.unlock();
        });
        assertTrue(isLocked("m"));
        client.lock("m").unlock();
        assertFalse(isLocked("m"));
        assertThrows(IllegalMonitorStateException.class, lock::unlock);
    }

    @Test
    void unlockDoesNotEndABlock() {
        client.mutex("m").run(hold -> {
            assertThrows(IllegalMonitorStateException.class, client.lock("m")::unlock);
            hold.verify();
        });
    }

    @Test
    void reentryAndUnlockReportALoss() throws InterruptedException {
        Lock lock = client.lock("m");
        lock.lock();
        Hold hold = client.withLock("m", same -> same);
        breakLock("m");
        TestNode.until("the loss", () -> !hold.isHeld());
        assertThrows(LostException.class, lock::lock);
        assertThrows(LostException.class, lock::unlock);
        assertTrue(lock.tryLock(1, TimeUnit.MINUTES)); // a lost hold is released in the background
    }

    @Test
    void lockIgnoresInterruptsAndLockInterruptiblyDoesNot() throws Exception {
        Lock lock = client.lock("m");
        Thread.currentThread().interrupt();
        lock.lock();
        lock.unlock();
        assertThrows(InterruptedException.class, lock::lockInterruptibly);
        assertFalse(Thread.interrupted());
        assertFalse(isLocked("m"));
    }

    @Test
    void readersShareOneSessionAndExcludeAWriter() throws Exception {
        Hold writer = rival.mutex("m").acquire();
        List<Future<Hold>> readers = IntStream.range(0, 3)
                .mapToObj(i -> pool.submit(() -> client.mutex("m").shared().acquire()))
                .toList();
        awaitWaiters("m", 3);
        writer.close();
        Set<Long> sessions = new HashSet<>();
        for (Future<Hold> reader : readers) {
            assertFalse(rival.readWriteLock("m").writeLock().tryLock());
            assertFalse(reader.get().isExclusive());
            sessions.add(reader.get().state.lease.id);
            reader.get().close();
        }
        assertEquals(1, sessions.size());
        client.readWriteLock("m").readLock().lock();
        client.readWriteLock("m").readLock().unlock();
        assertFalse(isLocked("m"));
    }

    @Test
    void crossedLocksInSharedSessionsAreADeadlock() throws Exception {
        CountDownLatch holdsA = new CountDownLatch(1);
        Future<Long> other = client.withLock("b", b -> {
                    Future<Long> waiter = pool.submit(() -> client.withLock("a", a -> {
                        holdsA.countDown();
                        return client.withLock("b", Hold::token);
                    }));
                    holdsA.await();
                    awaitWaiters("b", 1);
                    fails(Reason.DEADLOCK, () -> client.mutex("a").acquire());
                    return List.of(waiter);
                })
                .get(0);
        assertTrue(other.get() > 0);
    }

    @Test
    void aSessionIsOneHolder() {
        try (Session session = client.openSession(Duration.ofSeconds(30))) {
            client.mutex("m").session(session).acquire();
            fails(Reason.ALREADY_HELD, () -> client.mutex("m").session(session).acquire());
            assertThrows(IllegalArgumentException.class, () -> rival.mutex("m").session(session));
        }
        assertFalse(isLocked("m"));
    }

    @Test
    void anInvalidatedHoldIsLostAndReleased() {
        LostException lost =
                assertThrows(LostException.class, () -> client.mutex("m").run(hold -> {
                    hold.invalidate("the database has token 99");
                    assertThrows(LostException.class, hold::check);
                    assertTrue(isLocked("m"));
                }));
        assertTrue(lost.completed() && lost.getMessage().contains("token 99"));
        assertFalse(isLocked("m"));
    }

    @Test
    void verifyFindsABreak() {
        Hold hold = client.mutex("m").acquire();
        hold.verify();
        breakLock("m");
        assertThrows(LostException.class, hold::verify);
    }
}
