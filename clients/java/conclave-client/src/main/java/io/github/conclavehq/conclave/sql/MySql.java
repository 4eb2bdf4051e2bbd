package io.github.conclavehq.conclave.sql;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The dialect of MariaDB and MySQL. A holder marks its connection with a user lock, by which a successor finds it. */
final class MySql extends Dialect {
    private static final int ROUNDS = 5;
    private static final int UNKNOWN_THREAD = 1094;
    private static final int LOCK_WAIT_TIMEOUT = 1205;
    private static final int UNKNOWN_SAVEPOINT = 1305;

    private static final String MARK_NAME = "SHA2(CONCAT_WS(' ', 'conclave', HEX(DATABASE()), %s, %s, %s), 256)";
    private static final String MARKS = "CONVERT(COALESCE(@conclave_marks, '') USING ascii)";
    /** A connection keeps its latest 128 marks, each of which has 64 characters. */
    private static final String MARK =
            """
            SET @conclave_marked = GET_LOCK(%1$s, 0) + IF(LENGTH(%2$s) > 127 * 64, RELEASE_LOCK(RIGHT(%2$s, 64)), 0),
            @conclave_marks = CONCAT(%1$s, LEFT(%2$s, 127 * 64))""";

    private static final String MARKED =
            "SELECT id, '', 0 FROM information_schema.processlist WHERE id <> CONNECTION_ID() AND IS_USED_LOCK(%s) = id";
    private static final String READ = "SELECT id, origin, token FROM conclave_fence WHERE id = ";
    private static final String ADVANCE =
            """
            INSERT INTO conclave_fence (id, name, origin, token)
            VALUES (%1$s, CONVERT(UNHEX('%3$s') USING utf8mb4), CONVERT(UNHEX('%4$s') USING utf8mb4), %2$s)
            ON DUPLICATE KEY UPDATE token = IF(origin = VALUES(origin), GREATEST(token, VALUES(token)), token)""";
    private static final String RESTORE =
            "SET %1$s = CAST(COALESCE(@conclave_idle, @@%1$s) AS SIGNED), @conclave_idle = NULL";

    private final boolean isMariaDb;
    /** The variable that limits an idle transaction. */
    private final String timeout;

    MySql(Connection connection, boolean isMariaDb) {
        super(connection);
        this.isMariaDb = isMariaDb;
        timeout = isMariaDb ? "idle_transaction_timeout" : "wait_timeout";
    }

    private static long seconds(long ms) {
        return (ms + 999) / 1000;
    }

    /** Runs statements, on MariaDB in one round trip. */
    private Map<Long, Stamp.Row> batch(List<String> statements) throws SQLException {
        if (isMariaDb) {
            return run("BEGIN NOT ATOMIC " + String.join("; ", statements) + "; END");
        }
        Map<Long, Stamp.Row> found = new HashMap<>();
        for (String statement : statements) {
            found.putAll(run(statement));
        }
        return found;
    }

    @Override
    void advance(Stamp stamp) throws Exception {
        run("SET @conclave_wait = @@innodb_lock_wait_timeout, innodb_lock_wait_timeout = " + seconds(stamp.idleMs()));
        try (AutoCloseable restore = () -> run("SET innodb_lock_wait_timeout = @conclave_wait")) {
            for (int round = 1; ; round++) {
                Stamp.Row found = stamp.foundIn(run(READ + stamp.id()));
                if (!stamp.follows(found)) {
                    return; // the insert would wait for transactions that it must not end
                }
                if (round > 1) {
                    evict(MARK_NAME.formatted(stamp.id(), found.token(), "id"));
                }
                try {
                    run(stamp.sql(ADVANCE));
                    return;
                } catch (SQLException e) {
                    if (e.getErrorCode() != LOCK_WAIT_TIMEOUT || round == ROUNDS) {
                        throw e;
                    }
                }
            }
        }
    }

    /** Closes the connections that have a mark. */
    private void evict(String mark) throws SQLException {
        for (long id : run(MARKED.formatted(mark)).keySet()) {
            try {
                run("KILL " + id);
            } catch (SQLException e) {
                if (e.getErrorCode() != UNKNOWN_THREAD) {
                    throw e;
                }
            }
        }
    }

    @Override
    Map<Long, Stamp.Row> check(List<Stamp> stamps, long idleMs) throws SQLException {
        List<String> statements = new ArrayList<>();
        if (idleMs > 0) {
            statements.add("SET @conclave_idle = @@%1$s, %1$s = %2$s".formatted(timeout, seconds(idleMs)));
        }
        // A deadlock or a DDL statement ends a transaction implicitly, which the savepoint reveals.
        statements.add("SAVEPOINT conclave_fence");
        for (Stamp stamp : stamps) {
            String name = MARK_NAME.formatted(stamp.id(), stamp.row().token(), "CONNECTION_ID()");
            statements.add(MARK.formatted(name, MARKS));
            statements.add(READ + stamp.id() + " LOCK IN SHARE MODE");
        }
        return batch(statements);
    }

    @Override
    void prepareCommit() throws SQLException {
        try {
            batch(List.of("RELEASE SAVEPOINT conclave_fence", RESTORE.formatted(timeout)));
        } catch (SQLException e) {
            throw e.getErrorCode() == UNKNOWN_SAVEPOINT ? Fence.misuse(ENDED) : e;
        }
    }

    @Override
    void restore() throws SQLException {
        run(RESTORE.formatted(timeout));
    }
}
