package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Many things at once share a client's connections, sessions and threads. */
class SharingTest extends ClientTestBase {
    private final Set<Thread> earlier = Thread.getAllStackTraces().keySet();
    private final Relay relay = new Relay();
    private final Conclave relayed = TestNode.builder(namespace)
            .endpoints(relay.url())
            .ttl(Duration.ofMinutes(1))
            .build();

    SharingTest() throws IOException {}

    @AfterEach
    void closeRelay() throws IOException {
        relay.holds = sent -> false;
        relayed.close();
        relay.close();
    }

    private static <T> List<T> times(int count, IntFunction<T> make) {
        return IntStream.range(0, count).mapToObj(make).toList();
    }

    private void assertFewThreadsAndConnections() {
        long threads = Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> thread.getName().startsWith("conclave") && !earlier.contains(thread))
                .count();
        assertTrue(threads <= 30, threads + " threads");
        assertTrue(relay.connections() <= 3, relay.connections() + " connections");
    }

    @Test
    void waitsAndWatchesShareAConnectionAndSurviveItsEnd() throws Exception {
        Hold hold = rival.mutex("m").acquire();
        List<Watch<WatchEvent>> watches = times(1000, i -> relayed.watch(Span.key("k")));
        List<Future<Hold>> waits =
                times(1000, i -> pool.submit(() -> relayed.mutex("m").shared().acquire()));
        awaitWaiters("m", 1000);
        assertFewThreadsAndConnections();
        relay.cut();
        long revision = rival.put("k", "v");
        hold.close();
        for (Future<Hold> wait : waits) {
            assertTrue(wait.get().isHeld());
        }
        watches.forEach(watch -> assertEquals(revision, watch.iterator().next().revision()));
    }

    @Test
    void anInterruptEndsOnlyItsOwnCall() throws Exception {
        AtomicInteger upgrades = new AtomicInteger();
        relay.holds = sent -> sent.startsWith("GET ") && upgrades.incrementAndGet() < 0;
        Hold hold = rival.mutex("m").acquire();
        List<Future<Hold>> waits =
                times(2, i -> pool.submit(() -> relayed.mutex("m").shared().acquire()));
        awaitWaiters("m", 2);
        waits.get(0).cancel(true);
        awaitWaiters("m", 1);
        hold.close();
        assertTrue(waits.get(1).get().isHeld());
        assertTrue(upgrades.get() <= 2, "a connection was replaced"); // one is for renewals
    }

    @Test
    void aWatchThatIsNotReadDelaysNothingAndMissesNothing() {
        Iterator<WatchEvent> slow = relayed.watch(Span.key("k")).iterator();
        Iterator<WatchEvent> fast = relayed.watch(Span.key("k")).iterator();
        String value = "x".repeat(50_000);
        List<Long> revisions = times(60, i -> {
            long revision = relayed.put("k", value);
            assertEquals(revision, fast.next().revision());
            return revision;
        });
        long began = System.nanoTime();
        assertEquals(revisions, times(60, i -> slow.next().revision()));
        assertTrue(System.nanoTime() - began < 10e9, "the watch stalled until it was reopened");
    }

    @Test
    void aFullSocketBlocksNoCallerAndNoRenewal() throws Exception {
        Hold hold = relayed.mutex("m").ttl(Duration.ofSeconds(3)).acquire();
        relay.holds = sent -> sent.contains("KVService/Put");
        Conclave impatient = relayed.withTimeout(Duration.ofSeconds(4));
        String value = "x".repeat(200_000);
        for (Future<ConclaveException> put : times(
                100, i -> pool.submit(() -> assertThrows(ConclaveException.class, () -> impatient.put("k", value))))) {
            assertTrue(Errors.isOutage(put.get()));
        }
        assertTrue(hold.isHeld());
    }

    @Test
    void withoutUpgradesEachWaitHasAConnection() throws Exception {
        relay.plain = true;
        Hold hold = rival.mutex("m").acquire();
        Iterator<WatchEvent> watch = relayed.watch(Span.key("k")).iterator();
        List<Future<Hold>> waits =
                times(200, i -> pool.submit(() -> relayed.mutex("m").shared().acquire()));
        awaitWaiters("m", 200);
        assertTrue(relay.connections() > 200, relay.connections() + " connections");
        relayed.mutex("free").run(free -> relayed.put("k", "v", free.guard()));
        assertEquals("k", watch.next().key());
        hold.close();
        for (Future<Hold> wait : waits) {
            assertTrue(wait.get().isHeld());
        }
    }

    @Test
    void aWaitThatWasResentTooLateCausesNoFailover() throws Exception {
        long id = rival.queue("q").enqueue(NewJob.of("x")).id();
        try (Relay other = new Relay();
                Conclave both = TestNode.builder(namespace)
                        .endpoints(relay.url(), other.url())
                        .build()) {
            both.put("k", "v");
            Relay first = relay.connections() > 0 ? relay : other;
            Future<ConclaveException> wait = pool.submit(() ->
                    assertThrows(ConclaveException.class, () -> both.queue("q").await(id, Duration.ofSeconds(4))));
            assertThrows(TimeoutException.class, () -> wait.get(2, TimeUnit.SECONDS));
            first.cut(); // the next node is asked to wait for longer than the call has left
            assertEquals(Reason.WAIT_TIMEOUT, wait.get().reason());
            both.put("k", "v");
            assertEquals(0, first.connections());
        }
    }

    @Test
    void aWaitThatWasSentLateLeavesASilentNode() throws Exception {
        long id = rival.queue("q").enqueue(NewJob.of("x")).id();
        try (Relay other = new Relay();
                Conclave both = TestNode.builder(namespace)
                        .endpoints(relay.url(), other.url())
                        .build()) {
            both.put("k", "v");
            Relay first = relay.connections() > 0 ? relay : other;
            Relay next = first == relay ? other : relay;
            next.silent = true;
            Future<JobEnd> wait = pool.submit(() -> both.queue("q").await(id, Duration.ofMinutes(1)));
            assertThrows(TimeoutException.class, () -> wait.get(1, TimeUnit.SECONDS));
            first.cut();
            TestNode.until("the wait to move", () -> next.connections() > 0);
            rival.queue("q").cancel(id, "test");
            wait.get(15, TimeUnit.SECONDS); // a second request to the silent node would take 10 s more
        }
    }

    @Test
    void aShortWaitLeavesASilentNodeThatIsSlowToConnect() throws Exception {
        // The default namespace needs no lookup, so the wait opens the connection.
        try (Relay other = new Relay();
                Conclave both = TestNode.builder("default")
                        .endpoints(relay.url(), other.url())
                        .build()) {
            Set<Relay> used = ConcurrentHashMap.newKeySet();
            for (Relay each : List.of(relay, other)) {
                each.holds = sent -> {
                    if (used.add(each)) {
                        new Signal().pause(700);
                    }
                    return sent.contains("WaitJob");
                };
            }
            assertThrows(ConclaveException.class, () -> both.queue("q").await(1, Duration.ofSeconds(2)));
            both.put(namespace, "v");
            assertEquals(2, used.size());
        }
    }

    @Test
    void twoThousandHoldsAreLostOneByOne() throws Exception {
        List<Hold> holds = new ArrayList<>();
        for (Future<List<Hold>> some : times(
                20,
                i -> pool.submit(
                        () -> times(100, j -> relayed.mutex("m" + (100 * i + j)).acquire())))) {
            holds.addAll(some.get());
        }
        assertFewThreadsAndConnections();
        breakLock("m7");
        TestNode.until("the loss", () -> !holds.get(7).isHeld());
        assertEquals(1999, holds.stream().filter(Hold::isHeld).count());
    }

    private RegistrationBuilder instance(String id) {
        return relayed.registry().instance("web", "10.0.0.7:80").id(id);
    }

    private List<String> instances() {
        return rival.registry().instances("web").stream().map(Instance::id).toList();
    }

    private List<String> leases() {
        return List.of(rival.call("LeaseService/ListLeases", "{}").split("\"leaseId\":\"")).stream()
                .skip(1)
                .map(text -> text.substring(0, text.indexOf('"')))
                .toList();
    }

    @Test
    void registrationsShareASessionAndReturnAfterItsLoss() {
        List<Registration> all = times(300, i -> instance("i" + i).register());
        assertFewThreadsAndConnections();
        assertEquals(1, leases().size());
        all.get(0).close();
        assertEquals(299, instances().size());
        rival.call("LeaseService/RevokeLease", "{\"leaseId\":\"" + leases().get(0) + "\"}");
        instance("late").register();
        TestNode.until("the instances to return", () -> instances().size() == 300);
        assertFalse(instances().contains("i0"));
        relayed.close();
        assertEquals(List.of(), instances());
    }

    @Test
    void aRegistrationThatIsClosedInTransitLeavesNoInstance() throws Exception {
        relay.plain = true; // so that the removal can overtake it
        instance("other").register();
        CountDownLatch arrived = new CountDownLatch(1);
        relay.holds = sent -> {
            boolean registers = sent.contains("RegisterInstance");
            if (registers) {
                arrived.countDown();
            }
            return registers;
        };
        Registration registration = instance("a").registerInBackground();
        arrived.await();
        registration.close();
        CountDownLatch passed = new CountDownLatch(1);
        relay.holds = sent -> {
            if (sent.contains("RegisterInstance")) {
                passed.countDown();
            }
            return false;
        };
        passed.await();
        new Signal().pause(500); // the late request has no response that the test could wait for
        assertEquals(List.of("other"), instances());
    }

    @Test
    void handlersThatEndTogetherShareARequest() throws Exception {
        int jobs = 640;
        JobQueue queue = relayed.queue("q");
        queue.enqueueAll(times(jobs, i -> NewJob.of("job " + i)));
        AtomicInteger requests = new AtomicInteger();
        relay.holds = sent -> requests.addAndGet(sent.split("KVService/Txn", -1).length - 1) < 0;
        AtomicInteger runs = new AtomicInteger();
        try (Worker worker = queue.worker().concurrency(16).start(job -> runs.incrementAndGet())) {
            TestNode.until("all jobs", () -> runs.get() >= jobs);
        }
        QueueStats stats = queue.stats();
        assertEquals(List.of(jobs, 0L), List.of(runs.get(), stats.ready() + stats.claimed()));
        assertTrue(requests.get() < jobs / 2, requests + " requests");
    }
}
