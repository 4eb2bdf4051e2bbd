package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** These tests run in the full tier. */
@Tag("stress")
@Timeout(value = 600, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class StressTest extends ClientTestBase {
    private static final int INTERRUPTS = 10_000;
    private static final int THREADS = 1000;
    private static final Duration TTL = Duration.ofSeconds(60);

    private static Set<Thread> clientThreads() {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().startsWith("conclave"))
                .collect(Collectors.toSet());
    }

    /** Each cycle gets one interrupt, before, during or after any of its steps. */
    @Test
    void interruptsLeaveNoHoldAndNoWaiter() throws Exception {
        // The end of a session would hide a leak, so this hold keeps it open.
        Hold anchor = client.mutex("anchor").ttl(TTL).acquire();
        AtomicInteger left = new AtomicInteger(INTERRUPTS);
        AtomicInteger inside = new AtomicInteger();
        AtomicInteger ran = new AtomicInteger();
        AtomicInteger canceled = new AtomicInteger();
        List<Future<?>> threads = new ArrayList<>();
        for (int i = 0; i < 12; i++) {
            threads.add(pool.submit(() -> {
                Thread self = Thread.currentThread();
                long cycleNanos = 1_000_000;
                for (int n = left.decrementAndGet(); n >= 0; n = left.decrementAndGet()) {
                    long delay = ThreadLocalRandom.current().nextLong(2 * cycleNanos);
                    CompletableFuture<Void> sent = CompletableFuture.runAsync(
                            () -> {
                                LockSupport.parkNanos(delay);
                                self.interrupt();
                            },
                            pool);
                    boolean shared = n % 4 == 0;
                    Mutex mutex = (shared ? client.mutex("m").shared() : client.mutex("m")).ttl(TTL);
                    try {
                        mutex.run(hold -> {
                            assertTrue(shared ? inside.get() == 0 : inside.incrementAndGet() == 1);
                            Thread.yield();
                            inside.addAndGet(shared ? 0 : -1);
                        });
                        ran.incrementAndGet();
                        cycleNanos = Math.max(100_000, cycleNanos * 9 / 10);
                    } catch (ConclaveException e) {
                        assertEquals(Reason.INTERRUPTED, e.reason(), e.getMessage());
                        assertFalse(e.ran());
                        canceled.incrementAndGet();
                        cycleNanos = cycleNanos * 21 / 20;
                    }
                    sent.join();
                    assertTrue(Thread.interrupted(), "the client has swallowed an interrupt");
                }
            }));
        }
        for (Future<?> thread : threads) {
            thread.get();
        }
        TestNode.until("the lock to be free", () -> !describe("m").contains("leaseId"));
        anchor.verify();
        anchor.close();
        TestNode.until("all sessions to be closed", () -> rival.call("LeaseService/ListLeases", "{}")
                .equals("{}"));
        assertTrue(
                ran.get() > INTERRUPTS / 10 && canceled.get() > INTERRUPTS / 10,
                ran + " ran, " + canceled + " canceled");
        System.out.println(ran + " blocks ran, and " + canceled + " waits were canceled");
    }

    /** The client's own interrupts race with the end of each block. */
    @Test
    void noInterruptOutlastsItsBlock() throws Exception {
        ClientBuilder builder =
                TestNode.builder(namespace).ttl(TTL).interruptOnLoss(true).logger(new Silent());
        try (Conclave interrupting = builder.build()) {
            AtomicInteger interrupted = new AtomicInteger();
            List<Future<?>> threads = IntStream.range(0, 8)
                    .<Future<?>>mapToObj(i -> pool.submit(() -> {
                        while (interrupted.get() < INTERRUPTS) {
                            assertThrows(
                                    LostException.class,
                                    () -> interrupting.mutex("m" + i).run(hold -> {
                                        hold.invalidate("a test");
                                        LockSupport.parkNanos(
                                                ThreadLocalRandom.current().nextLong(2_000_000));
                                        interrupted.addAndGet(
                                                Thread.currentThread().isInterrupted() ? 1 : 0);
                                    }));
                            assertFalse(Thread.interrupted(), "an interrupt has outlasted its block");
                        }
                        assertFalse(isLocked("m" + i));
                    }))
                    .toList();
            for (Future<?> thread : threads) {
                thread.get();
            }
        }
    }

    @Test
    void aThousandHoldsNeedFewThreads() throws Exception {
        TestNode.until(
                "the threads of earlier clients to end", () -> clientThreads().isEmpty());
        try (Conclave present = TestNode.builder(namespace)
                .releaseOnDisconnect(Duration.ofSeconds(1))
                .build()) {
            CountDownLatch holding = new CountDownLatch(THREADS);
            CountDownLatch done = new CountDownLatch(1);
            AtomicReference<Hold> any = new AtomicReference<>();
            List<Future<Boolean>> threads = IntStream.range(0, THREADS)
                    .mapToObj(i -> pool.submit(() -> present.withLock("m" + i, hold -> {
                        any.set(hold);
                        holding.countDown();
                        done.await();
                        return hold.isHeld();
                    })))
                    .toList();
            AtomicInteger most = new AtomicInteger();
            while (!holding.await(200, TimeUnit.MILLISECONDS)) {
                most.accumulateAndGet(clientThreads().size(), Math::max);
            }
            Instant expiry = Instant.now().plus(any.get().remaining());
            TestNode.until("the holds to outlast their TTL", () -> {
                most.accumulateAndGet(clientThreads().size(), Math::max);
                LockSupport.parkNanos(200_000_000);
                return Instant.now().isAfter(expiry);
            });
            done.countDown();
            for (Future<Boolean> thread : threads) {
                assertTrue(thread.get());
            }
            assertTrue(most.get() <= 20, most + " threads");
            System.out.println("the client had at most " + most + " threads");
        }
        TestNode.until(
                "the threads to end after the close", () -> clientThreads().isEmpty());
    }

    private static final class Silent implements System.Logger {
        @Override
        public String getName() {
            return "silent";
        }

        @Override
        public boolean isLoggable(Level level) {
            return false;
        }

        @Override
        public void log(Level level, java.util.ResourceBundle bundle, String message, Throwable cause) {}

        @Override
        public void log(Level level, java.util.ResourceBundle bundle, String format, Object... arguments) {}
    }
}
