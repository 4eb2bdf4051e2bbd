package io.github.conclavehq.conclave.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Grant;
import io.github.conclavehq.conclave.Hold;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.Reason;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;

@ConclaveTest
class SandboxTest {
    private Sandbox sandbox;

    @BeforeEach
    void remember(Sandbox given) {
        sandbox = given;
    }

    @AfterEach
    void isStillOpen(Conclave client) {
        assertSame(sandbox.client(), client);
        client.put("after", "test");
    }

    @RepeatedTest(2)
    void eachTestHasItsOwnNamespace(Conclave client) {
        assertTrue(client.get("key").isEmpty());
        client.put("key", "value");
        assertEquals("value", sandbox.connect().get("key").orElseThrow().text());
    }

    @Test
    void breaksALock(Conclave client) {
        String name = "report \"é🔒\\";
        Hold hold = client.mutex(name).acquire();
        Hold other = client.mutex("other").acquire();
        sandbox.breakLock(name);
        assertEquals(
                Reason.BROKEN,
                assertThrows(LostException.class, () -> hold.sleep(Duration.ofMinutes(1)))
                        .reason());
        other.verify();
    }

    @Test
    void losesAllSessions(Conclave client) {
        List<Grant> grants = List.of(
                client.mutex("a").acquire(), sandbox.connect().election("b").campaign());
        sandbox.loseSessions();
        grants.forEach(grant -> assertThrows(LostException.class, grant::verify));
        client.withLock("a", Hold::token);
    }

    @Test
    void skipsTime(Conclave client) {
        client.queue("reminders").enqueue(NewJob.of("ada").delay(Duration.ofDays(1)));
        assertEquals(0, client.queue("reminders").stats().ready());
        sandbox.skip(Duration.ofDays(1));
        assertEquals(1, client.queue("reminders").stats().ready());
        assertThrows(IllegalArgumentException.class, () -> sandbox.skip(Duration.ofDays(400)));
    }

    @Test
    void closingDeletesTheNamespace() {
        Sandbox own = TestServer.shared().sandbox();
        Hold hold = own.connect().mutex("a").acquire();
        own.close();
        assertFalse(hold.isHeld());
        try (Conclave late = own.builder().build()) {
            assertEquals(
                    Reason.NAMESPACE_NOT_FOUND,
                    assertThrows(ConclaveException.class, () -> late.get("a")).reason());
        }
    }

    @Test
    void closingStopsAServer() {
        long before = ProcessHandle.current().children().count();
        try (TestServer server = TestServer.start()) {
            assertTrue(server.endpoint().startsWith("http://127.0.0.1:"));
            assertEquals(before + 1, ProcessHandle.current().children().count());
        }
        assertEquals(before, ProcessHandle.current().children().count());
    }

    @Test
    void explainsFailures() {
        Exception missing = assertThrows(UncheckedIOException.class, () -> new TestServer("./missing"));
        assertTrue(missing.getMessage().contains("CONCLAVE_TEST_BINARY"));
        assertThrows(IllegalStateException.class, () -> new TestServer("false"));
        Exception url = assertThrows(IOException.class, () -> sandbox.drainOutbox("sqlite:test"));
        assertTrue(url.getMessage().contains("postgres://"), url.getMessage());
    }

    @Test
    void otherClustersAreOutOfReach(Sandbox sandbox) throws IOException {
        try (var real = new java.net.ServerSocket(0, 1, java.net.InetAddress.getByName("127.0.0.1"));
                Conclave module = Conclave.builder()
                        .environment(Map.of("CONCLAVE_ENDPOINTS", "127.0.0.1:" + real.getLocalPort()))
                        .build()) {
            assertEquals(
                    Reason.OUTSIDE_SANDBOX,
                    assertThrows(ConclaveException.class, () -> module.put("k", "v"))
                            .reason());
            assertEquals(
                    Reason.OUTSIDE_SANDBOX,
                    assertThrows(ConclaveException.class, () -> module.view("k"))
                            .reason());
            real.setSoTimeout(1);
            assertThrows(java.net.SocketTimeoutException.class, real::accept);
        }
        sandbox.client().put("k", "v");
    }
}
