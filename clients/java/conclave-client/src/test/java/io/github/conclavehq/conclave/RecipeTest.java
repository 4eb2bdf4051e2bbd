package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class RecipeTest extends ClientTestBase {
    @Test
    void keysKeepTheirBytes() {
        byte[] binary = {(byte) 0xff, 0, 1};
        client.put("binary", binary);
        client.put("text", "grüße 🙂");
        client.put("empty", "");
        assertArrayEquals(binary, client.get("binary").orElseThrow().bytes());
        assertEquals("grüße 🙂", client.get("text").orElseThrow().text());
        assertEquals("", client.get("empty").orElseThrow().text());
        assertTrue(client.delete("text"));
        assertEquals(Optional.empty(), client.get("text"));
    }

    @Test
    void aListingHasAllPagesAndNoOtherKeys() {
        for (int batch = 0; batch < 11; batch++) {
            int first = batch * 100;
            client.txn()
                    .then(IntStream.range(first, first + 100)
                            .mapToObj(i -> Op.put("p/" + i, "v"))
                            .toArray(Op[]::new))
                    .commit();
        }
        long revision = client.put("p0", "beyond");
        Listing listing = client.list(Span.prefix("p/"));
        assertEquals(
                1100, listing.entries().stream().map(KeyValue::key).distinct().count());
        assertEquals(revision, listing.revision());
        assertEquals(1101, client.list(Span.prefix("")).entries().size());
    }

    @Test
    void aTransactionTakesItsOtherBranch() {
        client.put("k", "old");
        TxnResult result = client.txn()
                .when(Compare.value("k", Compare.Is.EQUAL, "other"))
                .then(Op.delete(Span.key("k")))
                .otherwise(Op.get(Span.key("k")))
                .commit();
        assertFalse(result.succeeded());
        assertEquals("old", result.entries(0).get(0).text());
    }

    @Test
    void aWatchSeesAKeyExpireAndEndsWithItsClose() {
        Watch<WatchEvent> watch = client.watch(Span.key("k"));
        client.txn()
                .then(Op.put("k", "v", client.grantLease(Duration.ofSeconds(2))))
                .commit();
        Iterator<WatchEvent> events = watch.iterator();
        assertEquals("v", events.next().entry().orElseThrow().text());
        assertEquals(Optional.empty(), events.next().entry());
        pool.execute(watch::close);
        assertFalse(events.hasNext());
    }

    @Test
    void aWorkerStoresResultsAlsoOfFutures() {
        JobQueue queue = client.queue("q");
        List<Enqueued> jobs = queue.enqueueAll(IntStream.range(0, 130)
                .mapToObj(i -> NewJob.of("" + i).retain(Duration.ofHours(1)).maxAttempts(1))
                .toList());
        try (Worker worker = queue.worker()
                .concurrency(4)
                .startCalling(job -> CompletableFuture.supplyAsync(
                        () -> switch (job.text()) {
                            case "0" -> throw new IllegalStateException("declined");
                            case "1" -> "x".repeat(70_000);
                            default -> "result " + job.text();
                        },
                        pool))) {
            assertTrue(queue.await(jobs.get(0).id(), TestNode.PATIENCE)
                    .error()
                    .contains("IllegalStateException: declined"));
            assertEquals(
                    JobEnd.Outcome.DEAD,
                    queue.await(jobs.get(1).id(), TestNode.PATIENCE).outcome());
            for (int i = 2; i < jobs.size(); i++) {
                assertEquals(
                        "result " + i,
                        queue.await(jobs.get(i).id(), TestNode.PATIENCE).resultText());
            }
        }
        assertEquals(new QueueStats(0, 0, 0, 0, 2, 128, 0), queue.stats());
    }

    @Test
    void aProducerDeduplicatesWaitsAndCancels() {
        JobQueue queue = client.queue("q");
        long id = queue.enqueue(NewJob.of("job").dedupId("d")).id();
        assertEquals(new Enqueued(id, true), queue.enqueue(NewJob.of("job").dedupId("d")));
        fails(Reason.WAIT_TIMEOUT, () -> queue.await(id, Duration.ofMillis(20)));
        queue.cancel(id, "obsolete");
        assertEquals(JobEnd.Outcome.CANCELED, queue.await(id, TestNode.PATIENCE).outcome());
    }

    @Test
    void aHandlerCanCloseItsWorker() throws Exception {
        CompletableFuture<Worker> worker = new CompletableFuture<>();
        long id = client.queue("q").enqueue("job").id();
        worker.complete(client.queue("q").worker().start(job -> worker.join().close()));
        worker.join().join();
        assertEquals(
                JobEnd.Outcome.DONE,
                client.queue("q").await(id, TestNode.PATIENCE).outcome());
    }

    @Test
    void aScheduleMakesJobs() {
        Schedule schedule =
                client.schedule("s").zone(ZoneId.of("Europe/Berlin")).missed(Schedule.Missed.NONE);
        List<Instant> next = schedule.set("0 3 1 1 *", "q", NewJob.of("job"));
        assertEquals(3, next.get(0).atZone(ZoneId.of("Europe/Berlin")).getHour());
        schedule.pause();
        schedule.resume();
        assertTrue(schedule.runNow() > 0);
        assertEquals(1, client.queue("q").stats().ready());
        schedule.delete();
        fails(Reason.SCHEDULE_NOT_FOUND, schedule::runNow);
    }

    @Test
    void anInstanceWithoutWeightDrainsAndLeaves() {
        Registry registry = client.registry();
        try (Registration registration = registry.instance("web", "10.0.0.7:80")
                .id("a")
                .weight(0)
                .metadata(Map.of("v", "1"))
                .register()) {
            Instance serving =
                    new Instance("web", "a", "10.0.0.7:80", Instance.Status.SERVING, 0, "", Map.of("v", "1"));
            assertEquals(List.of(serving), registry.instances("web"));
            assertEquals(List.of("web"), registry.services());
            registration.drain();
            assertEquals(
                    Instance.Status.DRAINING, registry.instances("web").get(0).status());
        }
        assertEquals(List.of(), registry.instances("web"));
    }

    @Test
    void aRemovedInstanceEndsItsRegistration() {
        Registration registration = client.registry()
                .instance("web", "10.0.0.7:80")
                .id("a")
                .ttl(Duration.ofSeconds(4))
                .register();
        rival.call("RegistryService/DeregisterInstance", "{\"service\":\"web\",\"id\":\"a\"}");
        fails(Reason.LOST, registration::join);
    }

    @Test
    void countersKeepAll64Bits() {
        Counter counter = client.counter("c");
        assertEquals(0, counter.set(Long.MAX_VALUE - 1));
        assertEquals(Long.MAX_VALUE, counter.add(1));
        assertFalse(counter.compareAndSet(0, 1));
        assertTrue(counter.compareAndSet(Long.MAX_VALUE, 0));
        fails(Reason.OUT_OF_BOUNDS, () -> counter.add(-1, 0, 5));
        assertEquals(
                client.counter("ids").takeIds(10) + 10, client.counter("ids").takeIds(1));
    }

    @Test
    void anInterruptReturnsTheTokensOfARateLimit() {
        RateLimit limit = client.rateLimit("r", 1, Duration.ofHours(1));
        assertTrue(limit.tryTake(1, Duration.ZERO));
        assertFalse(limit.tryTake(1, Duration.ofMinutes(1)));
        for (int i = 0; i < 2; i++) { // without the refund, the second wait would be too long
            Thread.currentThread().interrupt();
            fails(Reason.INTERRUPTED, () -> limit.tryTake(1, Duration.ofMinutes(90)));
            assertTrue(Thread.interrupted());
        }
    }

    @Test
    void rawCallsAreValidated() {
        client.call("KVService/Put", "{\"key\":\"k\",\"value\":{\"text\":\"v\"}}");
        assertEquals("v", client.get("k").orElseThrow().text());
        assertFalse(client.call("KVService/Get", "{\"namespace\":\"default\",\"key\":\"k\"}")
                .contains("\"kv\""));
        fails(Reason.INVALID_ARGUMENT, () -> client.call("KVService/Put", "{\"key\":\"k\",\"gaurds\":[]}"));
        for (String json : List.of("", "[]", "{", "{} {}", "{\"requestId\":{}}")) {
            assertThrows(IllegalArgumentException.class, () -> client.call("KVService/Put", json), json);
        }
        assertThrows(IllegalArgumentException.class, () -> client.call("WatchService/Watch", "{}"));
    }

    @Test
    void aClosedClientAndAMissingNamespaceAreNamed() {
        client.close();
        fails(Reason.CLOSED, () -> client.get("k"));
        fails(Reason.CLOSED, () -> client.mutex("m").acquire());
        try (Conclave lost = TestNode.builder("missing").build()) {
            fails(Reason.NAMESPACE_NOT_FOUND, () -> lost.get("k"));
        }
    }
}
