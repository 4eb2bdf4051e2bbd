package io.github.conclavehq.conclave.sql;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** The dialect of PostgreSQL. The driver sends the statements of one string in one round trip. */
final class Postgres extends Dialect {
    private static final String ADVANCE =
            """
            DO $$ DECLARE
                half int := ceil(extract(epoch FROM current_setting('statement_timeout')::interval) * 500);
                acting text;
                holder text := convert_from(decode('%4$s', 'hex'), 'UTF8');
            BEGIN
                FOR attempt IN 1..5 LOOP
                    PERFORM FROM conclave_fence WHERE id = %1$s AND (origin <> holder OR token >= %2$s);
                    IF FOUND THEN RETURN; END IF;
                    FOREACH acting IN ARRAY ARRAY['none', current_setting('role')] LOOP
                        EXIT WHEN attempt = 1;
                        PERFORM set_config('role', acting, true);
                        BEGIN
                            PERFORM pg_terminate_backend(pid) FROM pg_locks
                            WHERE locktype = 'advisory' AND granted AND pid <> pg_backend_pid()
                            AND objsubid = 1 AND (classid::bigint << 32 | objid::bigint) = %1$s
                            AND database = (SELECT oid FROM pg_database WHERE datname = current_database());
                        EXCEPTION WHEN insufficient_privilege THEN RAISE WARNING USING MESSAGE = SQLERRM;
                        END;
                    END LOOP;
                    BEGIN
                        PERFORM set_config('lock_timeout', least(%5$s, nullif(half, 0))::text, true);
                        INSERT INTO conclave_fence (id, name, origin, token)
                        SELECT %1$s, convert_from(decode('%3$s', 'hex'), 'UTF8'), holder, %2$s
                        FROM pg_advisory_xact_lock(%1$s)
                        ON CONFLICT (id) DO UPDATE SET token = excluded.token
                        WHERE conclave_fence.origin = excluded.origin AND conclave_fence.token < excluded.token;
                        RETURN;
                    EXCEPTION WHEN lock_not_available THEN NULL;
                    END;
                END LOOP;
                RAISE lock_not_available USING MESSAGE =
                    'cannot end the transaction that blocks the fence; use one role, or grant pg_signal_backend';
            END $$""";

    /** The setting conclave.fenced ends with the transaction. */
    private static final String CHECK =
            """
            SELECT id, origin, token, set_config('conclave.fenced', 'on', true)
            %s || pg_advisory_xact_lock_shared(id)::text
            FROM conclave_fence WHERE id = %s FOR SHARE""";

    private static final String IDLE = "|| set_config('idle_in_transaction_session_timeout', '%s', true)";

    Postgres(Connection connection) {
        super(connection);
    }

    @Override
    void advance(Stamp stamp) throws Exception {
        try {
            run("BEGIN ISOLATION LEVEL READ COMMITTED, READ WRITE; " + stamp.sql(ADVANCE) + "; COMMIT");
        } catch (SQLException e) {
            try (AutoCloseable rollback = () -> run("ROLLBACK")) {
                throw e;
            }
        }
    }

    @Override
    Map<Long, Stamp.Row> check(List<Stamp> stamps, long idleMs) throws SQLException {
        String checks = stamps.stream()
                .map(stamp -> CHECK.formatted(idleMs > 0 ? IDLE.formatted(idleMs) : "", stamp.id()))
                .collect(Collectors.joining("; "));
        // A read-only transaction cannot lock a row, so it becomes read-only after the check.
        boolean readOnly = connection.isReadOnly();
        return run(readOnly ? "SET TRANSACTION READ WRITE; " + checks + "; SET TRANSACTION READ ONLY" : checks);
    }

    /** The query also fails in an aborted transaction, whose commit would roll back without an error. */
    @Override
    void prepareCommit() throws SQLException {
        if (run("SELECT 0, '', 0 WHERE current_setting('conclave.fenced', true) = 'on'")
                .isEmpty()) {
            throw Fence.misuse(ENDED);
        }
    }
}
