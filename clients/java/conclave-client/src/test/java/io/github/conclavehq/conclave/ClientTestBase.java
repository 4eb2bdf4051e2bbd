package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Timeout;

/** Gives each test a namespace, a client, another one as its rival, and threads. */
@Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
abstract class ClientTestBase {
    final String namespace = TestNode.newNamespace();
    final Conclave client = TestNode.builder(namespace).build();
    final Conclave rival = TestNode.builder(namespace).build();
    final ExecutorService pool = Executors.newCachedThreadPool();

    @AfterEach
    void close() {
        pool.shutdownNow();
        client.close();
        rival.close();
    }

    void breakLock(String name) {
        rival.call("MutexService/BreakMutex", "{\"name\":\"" + name + "\",\"reason\":\"test\"}");
    }

    String describe(String lock) {
        return rival.call("MutexService/GetMutex", "{\"name\":\"" + lock + "\"}");
    }

    boolean isLocked(String name) {
        return describe(name).contains("\"hold\"");
    }

    void awaitWaiters(String name, int count) {
        TestNode.until(count + " waiters", () -> describe(name).contains("\"waiting\":\"" + count + "\""));
    }

    static void fails(Reason reason, org.junit.jupiter.api.function.Executable call) {
        assertEquals(reason, assertThrows(ConclaveException.class, call).reason());
    }
}
