package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Flow;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinTask;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class BlockTest extends ClientTestBase {
    @Test
    void aCheckedExceptionPassesThrough() {
        IOException failure = new IOException("declined");
        assertSame(
                failure, assertThrows(IOException.class, () -> client.mutex("m").run(hold -> {
                    throw failure;
                })));
        assertFalse(isLocked("m"));
    }

    @Test
    void anErrorSaysWhetherTheBlockRan() {
        rival.mutex("busy").acquire();
        Mutex busy = client.mutex("busy").timeout(Duration.ZERO);
        assertFalse(
                assertThrows(BusyException.class, () -> busy.run(hold -> {})).ran());
        assertTrue(assertThrows(BusyException.class, () -> client.mutex("m").run(hold -> busy.run(inner -> {})))
                .ran());
    }

    @Test
    void onlyTheInnerBlockHasCompleted() {
        LostException lost = assertThrows(LostException.class, () -> client.mutex("outer")
                .run(outer -> client.mutex("inner").run(inner -> breakLock("inner"))));
        assertTrue(lost.ran());
        assertFalse(lost.completed());
    }

    @Test
    void aLossHasTheBlocksExceptionAsItsCause() {
        IOException failure = new IOException("declined");
        LostException lost =
                assertThrows(LostException.class, () -> client.mutex("m").run(hold -> {
                    breakLock("m");
                    throw failure;
                }));
        assertSame(failure, lost.getCause());
    }

    @Test
    void aReturnedFutureKeepsTheLock() throws Exception {
        CompletableFuture<String> work = new CompletableFuture<>();
        Future<CompletableFuture<String>> call = pool.submit(() -> client.withLock("m", hold -> work));
        TestNode.until("the client to await the future", () -> work.getNumberOfDependents() > 0);
        assertTrue(isLocked("m"));
        work.complete("done");
        assertSame(work, call.get());
        assertFalse(isLocked("m"));
    }

    @Test
    void theClientRunsNoOtherTaskOfTheCommonPoolInABlock() throws Exception {
        for (int i = 0; i < 100; i++) {
            CompletableFuture<List<Grant>> seen = new CompletableFuture<>();
            ForkJoinPool.commonPool()
                    .execute(() ->
                            seen.complete(client.withLock("m", hold -> CompletableFuture.supplyAsync(Block::grants))
                                    .join()));
            assertEquals(List.of(), seen.get());
        }
    }

    @Test
    void anotherTaskOnTheSameThreadCannotReenter() throws Exception {
        ForkJoinPool one = new ForkJoinPool(1);
        try {
            one.submit(() -> client.mutex("m").run(hold -> {
                        assertEquals(hold, client.withLock("m", same -> same));
                        ForkJoinTask<?> other = ForkJoinTask.adapt(
                                        () -> client.mutex("m").run(intruder -> {}))
                                .fork();
                        assertThrows(IllegalStateException.class, other::join);
                    }))
                    .get();
        } finally {
            one.shutdown();
        }
    }

    @Test
    void anotherTaskOnTheSameThreadCannotUnlock() throws Exception {
        ForkJoinPool one = new ForkJoinPool(1);
        Lock lock = client.lock("m");
        try {
            one.submit(() -> {
                        lock.lock();
                        assertThrows(
                                IllegalMonitorStateException.class,
                                ForkJoinTask.adapt(lock::unlock).fork()::join);
                        assertEquals(Optional.empty(), rival.mutex("m").tryAcquire());
                        lock.unlock();
                    })
                    .get();
        } finally {
            one.shutdown();
        }
    }

    /** Such a pool rejects each wait, as the common pool does once 256 of its threads wait. */
    @Test
    void aBlockWaitsForItsFutureInAPoolWithoutSpareThreads() throws Exception {
        ForkJoinPool full = new ForkJoinPool(
                1, ForkJoinPool.defaultForkJoinWorkerThreadFactory, null, false, 0, 1, 1, null, 1, TimeUnit.MINUTES);
        Executor later = CompletableFuture.delayedExecutor(300, TimeUnit.MILLISECONDS, pool);
        try {
            Future<CompletableFuture<Boolean>> block =
                    full.submit(() -> client.withLock("m", hold -> CompletableFuture.supplyAsync(hold::isHeld, later)));
            assertTrue(block.get().get());
            rival.mutex("m").timeout(Duration.ofMinutes(1)).run(hold -> {});
        } finally {
            full.shutdown();
        }
    }

    /** Throws a checked exception without declaring it, as Kotlin does. */
    @SuppressWarnings("unchecked")
    private static <E extends Throwable> void raise(Throwable failure) throws E {
        throw (E) failure;
    }

    @Test
    void aFailedTaskFailsItsJob() {
        JobQueue queue = client.queue("q");
        for (Throwable failure : List.of(new Bury("unchecked"), new IOException("checked"))) {
            try (Worker worker = queue.worker().start(job -> job.executor(pool).execute(() -> raise(failure)))) {
                long id = queue.enqueue(NewJob.of("x").maxAttempts(1)).id();
                assertEquals(
                        JobEnd.Outcome.DEAD,
                        queue.await(id, Duration.ofMinutes(1)).outcome());
            }
        }
    }

    @Test
    void closingTheClientReturnsAJobWhoseWatchItEnds() throws InterruptedException {
        CountDownLatch watching = new CountDownLatch(1);
        rival.queue("q").enqueue(NewJob.of("x").maxAttempts(1));
        client.queue("q").worker().concurrency(8).start(job -> {
            try (var watch = client.watch(Span.key("approved"))) {
                watching.countDown();
                watch.iterator().hasNext();
            }
        });
        watching.await();
        client.close();
        assertEquals(1, rival.queue("q").stats().ready());
    }

    @Test
    void aHookCannotMakeAJobTooLarge() throws InterruptedException {
        Map<String, String> headers = Map.of("baggage", "x".repeat(5000), "trace", "1");
        BlockingQueue<Map<String, String>> received = new LinkedBlockingQueue<>();
        try (Conclave tracing =
                        TestNode.builder(namespace).jobHeaders(() -> headers).build();
                Worker worker = client.queue("q").worker().start(job -> received.add(job.headers()))) {
            tracing.queue("q").enqueue("x");
            assertEquals(Map.of("trace", "1"), received.take());
        }
    }

    @Test
    void lazyResultsAreRejected() {
        fails(Reason.INVALID_ARGUMENT, () -> client.withLock("m", hold -> Stream.of(1)));
        fails(Reason.INVALID_ARGUMENT, () -> client.withLock("m", hold -> (Flow.Publisher<String>) subscriber -> {}));
        fails(
                Reason.INVALID_ARGUMENT,
                () -> client.withLock("m", hold -> CompletableFuture.completedFuture(IntStream.of(1))));
    }

    @Test
    void tasksOfTheExecutorBelongToAllEnclosingBlocks() throws Exception {
        BlockingQueue<Runnable> queued = new LinkedBlockingQueue<>();
        List<String> seen = new ArrayList<>();
        Future<?> call = pool.submit(
                () -> client.mutex("outer").run(outer -> client.mutex("inner").run(inner -> inner.executor(queued::add)
                        .execute(() -> Block.grants().forEach(grant -> {
                            grant.verify();
                            seen.add(grant.name());
                        })))));
        queued.take().run();
        call.get();
        assertEquals(List.of("outer", "inner"), seen);
        assertEquals(List.of(), Block.grants());
        assertThrows(IllegalStateException.class, Hold::current);
    }

    @Test
    void aRejectedTaskDoesNotKeepTheLock() {
        pool.shutdown();
        Hold ended = client.withLock("m", hold -> {
            assertThrows(
                    RejectedExecutionException.class, () -> hold.executor(pool).execute(() -> {}));
            return hold;
        });
        assertThrows(RejectedExecutionException.class, () -> ended.executor(Runnable::run)
                .execute(() -> {}));
    }

    @Test
    void anotherThreadCanEndAnEnteredBlock() throws Exception {
        Hold hold = client.mutex("m").acquire();
        Block block = hold.enter();
        assertSame(hold, Hold.current());
        Future<?> closing = pool.submit(hold::close);
        hold.verify();
        pool.submit(block::close).get();
        closing.get();
        assertEquals(List.of(), Block.grants());
        assertFalse(isLocked("m"));
    }

    @Test
    void aLossEndsANestedWait() throws Exception {
        rival.mutex("busy").acquire();
        Future<?> call = pool.submit(
                () -> client.mutex("m").run(hold -> client.mutex("busy").acquire()));
        awaitWaiters("busy", 1);
        breakLock("m");
        assertInstanceOf(
                LostException.class,
                assertThrows(ExecutionException.class, call::get).getCause());
        TestNode.until("the wait to end", () -> !describe("busy").contains("waiters"));
    }

    @Test
    void closingReleasesTheHoldsThatNoBlockUses() {
        client.mutex("idle").acquire();
        client.mutex("ended").run(hold -> {});
        Block block = client.mutex("running").acquire().enter();
        client.close();
        TestNode.until("the release", () -> !isLocked("idle"));
        assertTrue(isLocked("running"));
        block.close();
        TestNode.until("the revocation", () -> !isLocked("running"));
    }

    @Test
    void interruptsAreRepeatedAndEndWithTheBlock() {
        try (Conclave interrupting =
                TestNode.builder(namespace).interruptOnLoss(true).build()) {
            LostException lost = assertThrows(
                    LostException.class, () -> interrupting.mutex("m").run(hold -> {
                        pool.submit(() -> breakLock("m"));
                        assertThrows(InterruptedException.class, () -> new CountDownLatch(1).await());
                        TestNode.until("another interrupt", Thread.currentThread()::isInterrupted);
                    }));
            assertTrue(lost.completed());
            assertFalse(Thread.interrupted());
        }
    }

    @Test
    void aLeaderResignsAfterTheBlocksOfItsTerm() throws Exception {
        Candidacy candidacy = client.election("e").value("here").start();
        TestNode.until("the term", () -> candidacy.term().isPresent());
        Term term = candidacy.term().orElseThrow();
        term.call(same -> {
            candidacy.close();
            fails(Reason.STOPPED, same::check);
            assertEquals(Optional.empty(), candidacy.term());
            same.verify();
            assertEquals("here", rival.election("e").leader().orElseThrow().value());
            return null;
        });
        candidacy.join();
        assertEquals(Optional.empty(), rival.election("e").leader());
    }

    @Test
    void aFailedLeaderSignalsItsTasks() {
        try (Candidacy candidacy = client.election("e").start(term -> {
            term.executor(pool).execute(() -> term.sleep(Duration.ofHours(1)));
            throw new IllegalStateException("the leader has failed");
        })) {
            assertThrows(RuntimeException.class, candidacy::join);
            rival.election("e").tryCampaign(Duration.ofMinutes(1)).orElseThrow().close();
        }
    }

    @Test
    void aCampaignWaitsForTheLeader() {
        try (Term term = client.election("e").campaign()) {
            assertEquals(Optional.empty(), rival.election("e").tryCampaign(Duration.ofMillis(20)));
            assertEquals(
                    term.token(), rival.election("e").leader().orElseThrow().token());
        }
    }

    @Test
    void aLeaderProclaims() {
        try (Term term = client.election("e").campaign()) {
            term.proclaim("new");
            assertEquals("new", rival.election("e").leader().orElseThrow().value());
        }
    }

    @Test
    void aBusyLockIsNamed() {
        try (Hold hold = client.mutex("invoice").acquire()) {
            for (Duration timeout : List.of(Duration.ZERO, Duration.ofMillis(20))) {
                String message = assertThrows(
                                BusyException.class, rival.mutex("invoice").timeout(timeout)::acquire)
                        .getMessage();
                assertTrue(message.contains("lock \"invoice\""), message);
            }
        }
    }

    @Test
    void aStreamInAnOptionalIsRejected() {
        fails(Reason.INVALID_ARGUMENT, () -> client.withLock("m", hold -> Optional.of(Stream.empty())));
    }
}
