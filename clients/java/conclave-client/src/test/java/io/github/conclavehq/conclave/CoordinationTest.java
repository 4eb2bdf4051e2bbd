package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

/** Several locks at once, barriers, partitions and counters. */
final class CoordinationTest extends ClientTestBase {
    @Test
    void severalLocksAreOneHold() {
        assertThrows(LostException.class, () -> client.locks("a", "b").run(hold -> {
            assertEquals(List.of("a", "b"), hold.names());
            assertTrue(rival.mutex("b").tryAcquire().isEmpty()
                    && client.mutex("b").tryAcquire().isEmpty());
            client.mutex("b").run(inner -> assertSame(hold, inner));
            client.put("k", "v", hold.guard());
            rival.mutex("b").breakHold("test");
            fails(Reason.GUARD_FAILED, () -> client.put("k", "w", hold.guard()));
            fails(Reason.BROKEN, () -> hold.sleep(TestNode.PATIENCE));
            assertTrue(isLocked("a"));
        }));
        rival.locks("a", "b").timeout(Duration.ofSeconds(2)).acquire().close();
    }

    @Test
    void slotInItsLockDelayHasNoHolder() {
        Hold broken = client.semaphore("s", 2).lockDelay(Duration.ofMinutes(1)).acquire();
        Hold kept = rival.semaphore("s", 2).acquire();
        rival.call("MutexService/BreakMutex", "{\"name\":\"s\",\"reason\":\"test\",\"token\":" + broken.token() + "}");
        List<LockInfo.Holder> holders = rival.mutex("s").info().holders();
        assertEquals(
                List.of(kept.token()),
                holders.stream().map(LockInfo.Holder::token).toList());
    }

    @Test
    void errorsNameTheLockAndItsHolder() {
        try (Conclave ada = TestNode.builder(namespace).identity("ada").build()) {
            Hold hold = ada.mutex("orders").acquire();
            assertEquals(
                    hold.token(), client.mutex("orders").info().holders().get(0).token());
            String busy = assertThrows(
                            BusyException.class, client.mutex("orders").timeout(Duration.ZERO)::acquire)
                    .getMessage();
            assertTrue(busy.startsWith("lock \"orders\": ") && busy.endsWith("held by ada"), busy);
            String free = assertThrows(
                            LostException.class, () -> client.mutex("typo").breakHold("test"))
                    .getMessage();
            assertTrue(free.startsWith("lock \"typo\": "), free);
        }
    }

    @Test
    void partiesBeginAndEndTogether() throws Exception {
        Barrier barrier = client.barrier("b", 2).onLoss(Barrier.OnLoss.BREAK);
        Future<Long> other = pool.submit(() -> barrier.call(Round::token));
        try (Round round = barrier.enter()) {
            assertThrows(java.util.concurrent.TimeoutException.class, () -> other.get(200, TimeUnit.MILLISECONDS));
            round.leave();
            assertEquals(round.token(), other.get());
        }
        Future<?> failing = pool.submit(() -> barrier.run(round -> {
            throw new IllegalStateException("declined");
        }));
        assertThrows(ConclaveException.class, () -> barrier.run(round -> round.sleep(TestNode.PATIENCE)));
        assertThrows(java.util.concurrent.ExecutionException.class, failing::get);
        assertThrows(BusyException.class, barrier.timeout(Duration.ofMillis(50))::enter);
    }

    @Test
    void partyThatStopsWaitingHasStillLeft() throws Exception {
        Future<Round> other = pool.submit(() -> rival.barrier("b", 2).enter());
        TestNode.until("the first party", () -> rival.call("BarrierService/GetBarrier", "{\"name\":\"b\"}")
                .contains("inside"));
        Barrier impatient = client.barrier("b", 2).timeout(Duration.ofMillis(300));
        assertTrue(assertThrows(BusyException.class, () -> impatient.run(round -> {}))
                .ran());
        other.get().leave();
    }

    @Test
    void partitionMovesAfterItsCodeHasEnded() throws Exception {
        BlockingQueue<Share> first = new LinkedBlockingQueue<>();
        BlockingQueue<Share> second = new LinkedBlockingQueue<>();
        CompletableFuture<Void> mayEnd = new CompletableFuture<>();
        try (Membership member = client.partitions("g", 4).start(share -> {
            first.add(share);
            try {
                share.sleep(Duration.ofHours(1));
            } finally {
                mayEnd.join();
            }
        })) {
            Share all = first.take();
            assertEquals(List.of(0, 1, 2, 3), all.partitions());
            try (Membership other = rival.partitions("g", 4).start(share -> {
                second.add(share);
                share.sleep(Duration.ofHours(1));
            })) {
                fails(Reason.PARTITIONS_CHANGED, () -> all.sleep(TestNode.PATIENCE));
                assertTrue(all.isHeld() && second.isEmpty());
                all.partitions().forEach(partition -> client.put("k", "v", all.guard(partition)));
                mayEnd.complete(null);
                int moved = second.take().partitions().get(0);
                assertEquals(2, first.take().partitions().size());
                fails(Reason.GUARD_FAILED, () -> client.put("k", "v", all.guard(moved)));
            }
            assertEquals(4, first.take().partitions().size());
            rival.call("LeaseService/RevokeLease", "{\"leaseId\":" + all.state.lease.id + "}");
            assertEquals(4, first.take().partitions().size(), "it joins again");
        } finally {
            mayEnd.complete(null);
        }
    }

    @Test
    void waitsForACountAndDeletesCounters() throws Exception {
        Counter counter = client.counter("c/1");
        assertThrows(BusyException.class, () -> counter.await(2, Duration.ofMillis(50)));
        assertThrows(BusyException.class, () -> counter.await(2, Duration.ZERO));
        Future<Long> reached = pool.submit(() -> counter.await(2));
        counter.add(3);
        assertEquals(3, reached.get());
        client.counter("c/2").add(1);
        client.counter("c/ids").takeIds(1);
        assertTrue(counter.delete());
        assertEquals(1, client.deleteCounters("c/"));
    }

    @Test
    void handsOver() {
        Term term = rival.election("e").campaign();
        client.election("e").handOver("deploy");
        fails(Reason.BROKEN, () -> term.sleep(TestNode.PATIENCE));
    }

    @Test
    void comparesRanges() {
        client.put("b/2", "");
        assertTrue(client.txn()
                .when(Compare.empty(Span.range("b/", "b/2")), Compare.empty(Span.range("b/2\0", "b0")))
                .commit()
                .succeeded());
        assertFalse(client.txn().when(Compare.empty(Span.prefix("b/"))).commit().succeeded());
    }

    @Test
    void memberJoinsAgainIfItsWriteFindsTheLoss() throws InterruptedException {
        for (int round = 0; round < 10; round++) { // the write races with the signal
            BlockingQueue<Share> shares = new LinkedBlockingQueue<>();
            client.partitions("g", 1).run(share -> {
                shares.add(share);
                if (shares.size() == 1) {
                    String lease = "{\"leaseId\":" + share.state.lease.id + "}";
                    pool.execute(() -> rival.call("LeaseService/RevokeLease", lease));
                    while (true) {
                        client.put("k", "v", share.guard(0));
                    }
                }
            });
            assertEquals(2, shares.size());
        }
    }
}
