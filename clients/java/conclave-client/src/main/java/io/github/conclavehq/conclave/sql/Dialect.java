package io.github.conclavehq.conclave.sql;

import io.github.conclavehq.conclave.Tenure;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;

/** The fence's statements on one connection. They match those of sdk/sqlfence, which explains them. */
abstract class Dialect {
    static final String ENDED = "the fenced transaction was ended inside its block, so the fence cannot commit it";
    private static final String INHERIT = "UPDATE conclave_fence SET origin = '%s', token = 0 WHERE id = %s";
    private static final Set<String> TESTED_OR_REPORTED =
            new CopyOnWriteArraySet<>(List.of("PostgreSQL JDBC Driver", "MariaDB Connector/J", "MySQL Connector/J"));
    private static final Map<Tenure, Boolean> ADVANCED = Collections.synchronizedMap(new WeakHashMap<>());
    /** One thread at a time records a token, because a second one would wait for the holder's own transactions. */
    private static final Map<Tenure, Lock> RECORDING = Collections.synchronizedMap(new WeakHashMap<>());

    final Connection connection;

    Dialect(Connection connection) {
        this.connection = connection;
    }

    static Dialect of(Connection connection) throws SQLException {
        DatabaseMetaData about = connection.getMetaData();
        if (TESTED_OR_REPORTED.add(about.getDriverName())) {
            String warning = "the SQL fence is not tested with " + about.getDriverName() + "; see docs/database.md";
            System.getLogger(Fence.class.getPackageName()).log(System.Logger.Level.WARNING, warning);
        }
        if (String.valueOf(about.getURL()).contains("transactionReplay=true")) { // the driver normalizes its URL
            throw Fence.misuse("a replayed transaction would skip the fence's check; remove transactionReplay");
        }
        return switch (about.getDatabaseProductName()) {
            case "PostgreSQL" -> new Postgres(connection);
            case "MariaDB", "MySQL" ->
                new MySql(connection, about.getDatabaseProductVersion().contains("MariaDB"));
            default -> throw Fence.misuse("the fence has no dialect for " + about.getDatabaseProductName());
        };
    }

    /** In autocommit mode, records a token once the transactions of earlier holders have ended or were closed. */
    abstract void advance(Stamp stamp) throws Exception;

    /** Begins a transaction with shared locks on the holders' rows, and returns those. An idle time of 0 sets none. */
    abstract Map<Long, Stamp.Row> check(List<Stamp> stamps, long idleMs) throws SQLException;

    /** Throws unless the transaction is still that of {@link #check}, and restores the connection's settings. */
    abstract void prepareCommit() throws SQLException;

    /** Restores the connection's settings after a transaction has ended without {@link #prepareCommit}. */
    void restore() throws SQLException {}

    /** Begins a transaction in which the rows have the holders' tokens. Autocommit must be off. */
    final void begin(List<Stamp> stamps, boolean closesIdle) throws Exception {
        // A hold of several locks has several stamps.
        for (Stamp stamp : stamps.stream()
                .filter(each -> !ADVANCED.containsKey(each.holder()))
                .toList()) {
            record(stamp, stamp.row());
        }
        long idleMs =
                closesIdle ? stamps.stream().mapToLong(Stamp::idleMs).min().orElseThrow() : 0;
        for (int attempt = 0; attempt <= stamps.size(); attempt++) {
            Map<Long, Stamp.Row> rows = check(stamps, idleMs);
            List<Stamp> rejected = stamps.stream()
                    .filter(s -> !s.row().equals(s.foundIn(rows)))
                    .toList();
            if (rejected.isEmpty()) {
                return;
            }
            // The row was deleted, belongs to an earlier test, or is in a second database.
            Stamp first = rejected.get(0);
            first.requireReplaces(first.foundIn(rows));
            connection.commit(); // it has written nothing, and a rollback would undo setSchema
            restore();
            record(first, first.foundIn(rows));
        }
        throw Fence.misuse("the table conclave_fence does not keep the tokens that are written to it");
    }

    /** Uses this connection, because a second one could exhaust the pool. */
    private void record(Stamp stamp, Stamp.Row found) throws Exception {
        Stamp.requireHeld(stamp.holder());
        boolean readOnly = connection.isReadOnly();
        Lock lock = RECORDING.computeIfAbsent(stamp.holder(), holder -> new ReentrantLock());
        lock.lock();
        try (AutoCloseable unlock = lock::unlock;
                AutoCloseable mode = () -> connection.setAutoCommit(false);
                AutoCloseable access = () -> connection.setReadOnly(readOnly)) {
            connection.setAutoCommit(true); // so that a pause of this process cannot keep the row locked
            connection.setReadOnly(false);
            if (stamp.inherits(found)) { // such an origin needs no escapes
                run(INHERIT.formatted(stamp.row().origin(), stamp.id()) + " AND token = " + found.token());
            }
            advance(stamp);
            ADVANCED.put(stamp.holder(), true);
        }
    }

    /** Returns the rows of all results by their first column, with the origin and the token in the next two. */
    final Map<Long, Stamp.Row> run(String sql) throws SQLException {
        Map<Long, Stamp.Row> found = new HashMap<>();
        try (Statement statement = connection.createStatement()) {
            boolean hasRows = statement.execute(sql);
            for (; hasRows || statement.getUpdateCount() >= 0; hasRows = statement.getMoreResults()) {
                ResultSet rows = statement.getResultSet();
                while (hasRows && rows.next()) {
                    found.put(rows.getLong(1), new Stamp.Row(rows.getString(2), rows.getLong(3)));
                }
            }
        }
        return found;
    }
}
