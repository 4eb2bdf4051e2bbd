package io.github.conclavehq.conclave.sql;

import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.OutboxRow;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.Map;
import java.util.Objects;
import java.util.function.Supplier;

/**
 * Adds jobs in a database transaction. A relay enqueues each of them once if that commits, and never otherwise. The
 * database needs the table {@code conclave_outbox}. An outbox needs no client, and is safe for concurrent use.
 */
public final class Outbox {
    private static final String INSERT = "INSERT INTO conclave_outbox (queue, body, options) VALUES (?, ?, ?)";

    private final Supplier<Map<String, String>> jobHeaders;

    /** Returns an outbox that adds no headers. */
    public Outbox() {
        this(Map::of);
    }

    /** Returns an outbox that adds headers, such as a trace context. It drops those that do not fit into a job. */
    public Outbox(Supplier<Map<String, String>> jobHeaders) {
        this.jobHeaders = Objects.requireNonNull(jobHeaders);
    }

    /** Inserts a job in the connection's transaction. It rejects one that exceeds a limit of the server. */
    public void add(Connection connection, String queue, NewJob job) throws SQLException {
        OutboxRow row = OutboxRow.of(queue, job, jobHeaders.get());
        if (connection.getAutoCommit() || connection.isReadOnly()) {
            throw Fence.misuse("adding a job needs a transaction that is not read-only; call setAutoCommit(false)");
        }
        try (PreparedStatement insert = connection.prepareStatement(INSERT)) {
            insert.setString(1, queue);
            insert.setBytes(2, row.body());
            insert.setString(3, row.options());
            insert.executeUpdate();
        }
    }
}
