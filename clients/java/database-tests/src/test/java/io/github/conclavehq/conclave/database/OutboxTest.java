package io.github.conclavehq.conclave.database;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.sql.Outbox;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class OutboxTest extends DatabaseCase {
    private static final NewJob JOB = NewJob.of("é");

    private final Outbox outbox = new Outbox();

    @Test
    void needsATransactionThatMayWrite() throws SQLException {
        assertFails("needs a transaction", () -> outbox.add(plain, "a", JOB));
        try (Connection connection = transaction()) {
            connection.setReadOnly(true);
            assertFails("needs a transaction", () -> outbox.add(connection, "a", JOB));
        }
    }

    /** Returns jobs that are at the server's limits, or exceed them by 1. */
    private static List<NewJob> jobs(int excess) {
        String name = "é".repeat(128 + excess);
        Duration day = Duration.ofDays(1).plusMillis(excess);
        NewJob many = JOB;
        for (int i = 0; i < 64 + excess; i++) {
            many = many.header("h" + i, "");
        }
        return List.of(
                NewJob.of(new byte[(1 << 20) + excess]),
                JOB.group(name),
                JOB.lane(name),
                JOB.dedupId(name),
                JOB.group("🔒" + "\n".repeat(excess)),
                (excess == 0 ? JOB.group("a") : JOB).anyOrder(),
                JOB.priority(-1000 - excess),
                JOB.maxAttempts((1 << 20) + excess),
                JOB.backoff(day),
                JOB.maxBackoff(day),
                many,
                JOB.header("k", "\n".repeat(4095 + excess)),
                JOB.header("k", "\r".repeat(excess)));
    }

    @Test
    void hasTheLimitsOfTheServer() throws Exception {
        try (Connection connection = transaction()) {
            for (NewJob job : jobs(1)) {
                assertThrows(
                        RuntimeException.class, () -> client.queue("direct").enqueue(job));
                assertThrows(IllegalArgumentException.class, () -> outbox.add(connection, "a", job));
            }
            for (NewJob job : jobs(0)) {
                outbox.add(connection, "a", job);
            }
            connection.commit();
        }
        assertEquals(jobs(0).size(), sandbox.drainOutbox(System.getProperty("relay")));
        assertEquals(jobs(0).size(), client.queue("a").stats().ready());
    }
}
