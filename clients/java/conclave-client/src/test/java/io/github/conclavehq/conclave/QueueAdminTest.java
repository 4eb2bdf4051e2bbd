package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

final class QueueAdminTest extends ClientTestBase {
    private final JobQueue queue = client.queue("q");

    @Test
    void missingQueueIsEmptyAndChangesToItsJobsFail() {
        assertEquals(new QueueStats(0, 0, 0, 0, 0, 0, 0), queue.stats());
        assertEquals(0, queue.flow().maxRunning());
        assertEquals(List.of(), queue.lanes());
        assertFalse(queue.jobs(JobInfo.State.READY).iterator().hasNext());
        fails(Reason.QUEUE_NOT_FOUND, () -> queue.kick(JobInfo.State.DEAD));
        fails(Reason.QUEUE_NOT_FOUND, () -> queue.kick(JobInfo.State.CLAIMED));
        fails(Reason.QUEUE_NOT_FOUND, () -> queue.purgeLane("ada", "left"));
    }

    @Test
    void listsAndKicksAllPages() {
        queue.enqueueAll(Collections.nCopies(1100, NewJob.of("late").delay(Duration.ofHours(1))));
        List<Long> ids = new ArrayList<>();
        queue.jobs(JobInfo.State.DELAYED).forEach(job -> ids.add(job.id()));
        assertEquals(1100, Set.copyOf(ids).size());
        assertEquals(2, queue.kick(ids.subList(0, 2)));
        assertEquals(1098, queue.kick(JobInfo.State.DELAYED));
        assertEquals(JobInfo.State.READY, queue.get(ids.get(0)).orElseThrow().state());
        assertTrue(queue.get(5000).isEmpty());
    }

    @Test
    void kicksAClaimedJob() throws InterruptedException {
        BlockingQueue<Job> started = new LinkedBlockingQueue<>();
        queue.enqueue(NewJob.of("[1").header("conclave-format", "text"));
        try (Worker worker = queue.worker().grace(Duration.ZERO).start(job -> {
            started.add(job);
            job.sleep(Duration.ofHours(1));
        })) {
            Job first = started.take();
            assertEquals(Map.of(), first.headers());
            assertTrue(Duration.between(first.enqueued(), Instant.now()).abs().toMinutes() < 1);
            assertEquals(1, queue.kick(JobInfo.State.CLAIMED));
            assertEquals(first.id(), started.take().id());
        }
    }

    @Test
    void setsLimitsAndPauses() {
        queue.set(policy -> policy.maxRunning(4).rate(10, Duration.ofMinutes(1)));
        queue.set(policy -> policy.maxRunning(0).jobTimeout(Duration.ofSeconds(5)));
        queue.pause("deploy");
        assertEquals(
                new QueueFlow(
                        0,
                        0,
                        10,
                        Duration.ofMinutes(1),
                        Duration.ofSeconds(5),
                        Duration.ZERO,
                        Duration.ZERO,
                        Optional.of("deploy")),
                queue.flow());
        assertTrue(queue.resume());
        queue.enqueue(NewJob.of("").lane("ada"));
        queue.pauseLane("ada");
        assertEquals(List.of(new LaneStats("ada", 1, 0, true)), queue.lanes());
        assertTrue(queue.resumeLane("ada"));
        assertEquals(1, queue.purgeLane("ada", "left"));
    }

    @Test
    void readsASchedule() {
        client.schedule("s").set("@daily", "q", NewJob.of(""));
        ScheduleInfo found = client.schedule("s").get();
        assertEquals(List.of("@daily", "UTC", "q"), List.of(found.cron(), found.zone(), found.queue()));
    }

    @Test
    void fastHandlerClaimsAheadAndAStopReturnsTheRest() {
        queue.enqueueAll(Collections.nCopies(3000, NewJob.of("")));
        AtomicInteger ran = new AtomicInteger();
        CompletableFuture<Worker> self = new CompletableFuture<>();
        AtomicInteger most = new AtomicInteger();
        try (Worker worker = queue.worker().start(job -> {
            most.accumulateAndGet(job.state.lease.grants.list().size(), Math::max);
            if (ran.incrementAndGet() == 1500) {
                self.join().stop();
            }
        })) {
            self.complete(worker);
            worker.whenEnded().toCompletableFuture().join();
        }
        assertTrue(most.get() > 1);
        assertEquals(
                List.of(1500L, 0L), List.of(queue.stats().ready(), queue.stats().claimed()));
        queue.jobs(JobInfo.State.READY).forEach(job -> assertEquals(0, job.attempt()));
    }
}
