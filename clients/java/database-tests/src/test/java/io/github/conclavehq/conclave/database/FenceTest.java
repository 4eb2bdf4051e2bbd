package io.github.conclavehq.conclave.database;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.Block;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.Hold;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.junit.TestServer;
import io.github.conclavehq.conclave.sql.Fence;
import io.github.conclavehq.conclave.sql.FenceOriginException;
import io.github.conclavehq.conclave.sql.StaleFenceException;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.Lock;
import java.util.function.BooleanSupplier;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.function.ThrowingConsumer;

/** Covers what only JDBC has. The worker runs the cases of all languages. */
class FenceTest extends DatabaseCase {
    private static final Executor NEW_THREAD = task -> new Thread(task).start();
    private static final Map<String, String> DRIVER_CONNECTIONS = Map.of(
            "postgresql",
            "org.postgresql.PGConnection",
            "mariadb",
            "org.mariadb.jdbc.Connection",
            "mysql",
            "com.mysql.cj.jdbc.JdbcConnection");
    private static final String ROWS = "SELECT count(*) FROM conclave_fence";

    /** Each adds 1 to the balance, in autocommit mode or in a transaction. */
    private static final Map<String, ThrowingConsumer<Connection>> WRITES = Map.of(
            "statement", connection -> run(connection, ADD),
            "prepared", connection -> connection.prepareStatement(ADD).executeUpdate(),
            "callable", connection -> connection.prepareCall("CALL add_one()").execute(),
            "statement's connection",
                    connection -> run(connection.createStatement().getConnection(), ADD),
            "batch",
                    connection -> {
                        PreparedStatement batch = connection.prepareStatement(ADD);
                        batch.addBatch();
                        batch.executeBatch();
                    },
            "repeatable read",
                    connection -> {
                        connection.setTransactionIsolation(Connection.TRANSACTION_REPEATABLE_READ);
                        run(connection, ADD);
                    },
            "executor", connection -> on(Hold.current().executor(NEW_THREAD), () -> run(connection, ADD)));

    private static void on(Executor executor, Callable<?> work) throws Throwable {
        FutureTask<?> task = new FutureTask<>(work);
        executor.execute(task);
        try {
            task.get();
        } catch (ExecutionException e) {
            throw e.getCause();
        }
    }

    private void write(Hold hold, String form, boolean autocommit) throws Throwable {
        try (Block block = hold.enter();
                Connection connection = fenced.getConnection()) {
            connection.setAutoCommit(autocommit);
            WRITES.get(form).accept(connection);
            assertEquals(autocommit, connection.getAutoCommit());
            connection.setAutoCommit(true);
        }
    }

    /** COPY and large objects write without a statement, and recording the token must not commit that. */
    @Test
    void rollsBackAWriteThatPrecedesTheFirstStatement() throws Exception {
        sandbox.client().mutex("unwrapped").run(hold -> {
            try (Connection connection = fenced.getConnection()) {
                connection.setAutoCommit(false);
                Connection own = (Connection)
                        connection.unwrap(Class.forName(DRIVER_CONNECTIONS.get(System.getProperty("driver"))));
                run(own, ADD);
                run(connection, ADD);
                connection.rollback();
                assertEquals("0", Databases.value(connection.createStatement(), "SELECT balance FROM account"));
            }
        });
    }

    @Test
    void rollsBackAWriteOfAConnectionThatWasUnwrappedFirst() throws Exception {
        sandbox.client().mutex("first").run(hold -> {
            try (Connection connection = fenced.getConnection()) {
                Connection own = (Connection)
                        connection.unwrap(Class.forName(DRIVER_CONNECTIONS.get(System.getProperty("driver"))));
                connection.setAutoCommit(false);
                run(own, ADD);
                run(connection, ADD);
                connection.rollback();
            }
        });
        assertValue(0, BALANCE);
    }

    /** A COPY in chunks keeps the driver's object across commits. */
    @Test
    void fencesLaterTransactionsOfAnUnwrappedConnection() {
        assertThrows(LostException.class, () -> sandbox.client().mutex("chunks").run(hold -> {
            try (Connection connection = fenced.getConnection()) {
                connection.setAutoCommit(false);
                Connection own = (Connection)
                        connection.unwrap(Class.forName(DRIVER_CONNECTIONS.get(System.getProperty("driver"))));
                for (int chunk = 0; chunk < 2; chunk++) {
                    run(own, ADD);
                    connection.commit();
                }
                lose(hold);
                run(own, ADD);
                assertThrows(StaleFenceException.class, connection::commit);
                assertEquals("2", Databases.value(plain.createStatement(), "SELECT balance FROM account"));
            }
        }));
    }

    private void lose(Hold hold) {
        sandbox.breakLock(hold.name());
        assertThrows(LostException.class, hold::verify);
    }

    /** The holders cannot reach the cluster, so only the database tells them of their successors. */
    @Test
    void rejectsEachFormOfWriteAndEndsTheHold() throws Throwable {
        TestServer server = TestServer.start();
        try (server;
                Conclave cutOff = Conclave.builder()
                        .environment(Map.of("CONCLAVE_ENDPOINTS", server.endpoint()))
                        .ttl(Duration.ofMinutes(5))
                        .timeout(Duration.ofSeconds(1))
                        .build()) {
            Map<Hold, ThrowingConsumer<Hold>> writes = new HashMap<>();
            for (String form : WRITES.keySet()) {
                for (boolean autocommit : List.of(true, false)) {
                    Hold hold = cutOff.mutex(form + autocommit)
                            .timeout(Duration.ofMinutes(1))
                            .acquire();
                    hold.detach();
                    writes.put(hold, own -> write(own, form, autocommit));
                    write(hold, form, autocommit);
                }
            }
            server.close();
            run(plain, "UPDATE conclave_fence SET token = token + 1000");
            writes.forEach((hold, write) -> {
                assertTrue(hold.isHeld());
                assertThrows(StaleFenceException.class, () -> write.accept(hold), hold.name());
                assertFalse(hold.isHeld());
            });
            assertValue(writes.size(), BALANCE);
        }
    }

    @Test
    void fencesAnUpdatableResultSet() throws SQLException {
        try (Connection connection = fenced.getConnection()) {
            ResultSet rows = connection
                    .createStatement(ResultSet.TYPE_FORWARD_ONLY, ResultSet.CONCUR_UPDATABLE)
                    .executeQuery("SELECT id, balance FROM account");
            rows.next();
            Hold hold = client.mutex("a").acquire();
            try (Block block = hold.enter()) {
                rows.updateInt("balance", 1);
                rows.updateRow();
                lose(hold);
                rows.updateInt("balance", 2);
                assertThrows(StaleFenceException.class, rows::updateRow);
            }
        }
        assertValue(1, BALANCE);
    }

    @Test
    void commitRepeatsASwallowedRejection() throws SQLException {
        client.mutex("a").run(hold -> {
            try (Connection connection = transaction()) {
                run(connection, ADD);
                connection.commit();
                run(plain, "UPDATE conclave_fence SET origin = 'other@7'");
                assertThrows(FenceOriginException.class, () -> run(connection, ADD));
                assertThrows(FenceOriginException.class, () -> run(connection, ADD));
                assertThrows(FenceOriginException.class, connection::commit);
            }
        });
        assertValue(1, BALANCE);
    }

    @Test
    void turningAutocommitOnChecksTheHold() throws SQLException {
        Hold hold = client.mutex("a").acquire();
        try (Block block = hold.enter();
                Connection connection = transaction()) {
            run(connection, ADD);
            lose(hold);
            assertThrows(StaleFenceException.class, () -> connection.setAutoCommit(true));
            connection.setAutoCommit(true);
        }
        assertValue(0, BALANCE);
    }

    @Test
    void interruptDoesNotEndAQueryButItsCommitFails() throws Exception {
        Thread holder = Thread.currentThread();
        FutureTask<?> breaker = new FutureTask<>(() -> {
            await(() -> Arrays.toString(holder.getStackTrace()).contains("NioSocketImpl.read"));
            sandbox.breakLock("a");
            await(holder::isInterrupted);
            return run(plain, "ROLLBACK");
        });
        run(plain, "BEGIN");
        run(plain, ADD);
        try (Conclave interrupting = sandbox.builder().interruptOnLoss(true).build()) {
            LostException lost = assertThrows(
                    LostException.class, () -> interrupting.mutex("a").run(hold -> {
                        try (Connection connection = transaction()) {
                            PreparedStatement waits = connection.prepareStatement(ADD);
                            run(connection, "SELECT 1");
                            NEW_THREAD.execute(breaker);
                            assertEquals(1, waits.executeUpdate());
                            connection.commit();
                        }
                    }));
            assertInstanceOf(StaleFenceException.class, lost.getCause());
        }
        breaker.get();
        assertValue(0, BALANCE);
    }

    /** If the condition never holds, the test's timeout applies. */
    private static void await(BooleanSupplier condition) throws InterruptedException {
        while (!condition.getAsBoolean()) {
            Thread.sleep(5);
        }
    }

    @Test
    void exclusiveLockFencesItsThreadUntilTheLastUnlock() throws Throwable {
        Lock lock = client.lock("a");
        lock.lock();
        assertTrue(lock.tryLock());
        lock.unlock();
        try (Connection connection = fenced.getConnection()) {
            run(connection, ADD);
            assertValue(1, ROWS);
            run(plain, "UPDATE conclave_fence SET token = token + 1000");
            sandbox.breakLock("a");
            assertThrows(StaleFenceException.class, () -> run(connection, ADD));
            assertValue(1, BALANCE);
            on(NEW_THREAD, () -> run(connection, ADD));
            assertThrows(LostException.class, lock::unlock);
            run(connection, ADD);
        }
        assertValue(3, BALANCE);
    }

    @Test
    void readLockHasNoFence() throws SQLException {
        Lock lock = client.readWriteLock("a").readLock();
        lock.lock();
        try (Connection connection = fenced.getConnection()) {
            run(connection, BALANCE);
        }
        lock.unlock();
        assertValue(0, ROWS);
    }

    @Test
    void transactionMustEndBeforeTheRelease() throws SQLException {
        try (Connection connection = transaction()) {
            client.withLock("a", hold -> run(connection, ADD));
            assertThrows(StaleFenceException.class, connection::commit);

            Lock lock = client.lock("a");
            lock.lock();
            run(connection, ADD);
            lock.unlock();
            assertFails("take the lock around the transaction", connection::commit);
        }
        assertValue(0, BALANCE);
    }

    @Test
    void rollbackToTheFirstSavepointKeepsTheFence() throws SQLException {
        client.mutex("a").run(hold -> {
            try (Connection connection = transaction()) {
                Savepoint first = connection.setSavepoint();
                run(connection, ADD);
                connection.rollback(first);
                assertThrows(SQLException.class, () -> run(plain, "SELECT id FROM conclave_fence FOR UPDATE NOWAIT"));
                run(connection, ADD);
                connection.commit();
            }
        });
        assertValue(1, BALANCE);
    }

    @Test
    void firstTransactionMayBeReadOnlyAndSerializable() throws SQLException {
        client.mutex("a").run(hold -> {
            try (Connection connection = transaction()) {
                connection.setReadOnly(true);
                connection.setTransactionIsolation(Connection.TRANSACTION_SERIALIZABLE);
                assertEquals("0", run(connection, BALANCE));
                assertValue(hold.token(), "SELECT token FROM conclave_fence");
                connection.commit();
                assertThrows(SQLException.class, () -> run(connection, ADD));
            }
        });
    }

    @Test
    void checksAllHoldsButNoneThatCameLater() throws SQLException {
        client.mutex("a").run(a -> client.mutex("b").run(b -> {
            try (Connection connection = transaction()) {
                run(connection, ADD);
                assertValue(2, ROWS);
                assertFails("take the lock first", () -> client.withLock("c", c -> run(connection, ADD)));
                connection.commit();
            }
        }));
        assertValue(1, BALANCE);
    }

    @Test
    void nestedTransactionDoesNotWaitForTheOuterOne() throws SQLException {
        client.mutex("a").ttl(Duration.ofMinutes(5)).run(hold -> {
            try (Connection outer = transaction();
                    Connection inner = Fence.create().connection(DriverManager.getConnection(URL))) {
                run(outer, BALANCE);
                run(inner, ADD);
            }
        });
        assertValue(1, BALANCE);
    }

    @Test
    void otherThreadsCannotJoinOrContinueATransaction() throws Throwable {
        client.mutex("a").run(hold -> {
            try (Connection connection = transaction()) {
                Executor own = hold.executor(NEW_THREAD);
                run(connection, ADD);
                assertFails("its own", () -> on(own, () -> run(connection, ADD)));
                assertFails("its own", () -> on(NEW_THREAD, () -> run(connection, ADD)));
                connection.rollback();
                connection.setAutoCommit(true);
                assertFails("its own", () -> on(own, () -> run(connection, ADD)));
                connection.setAutoCommit(false);
                on(own, () -> run(connection, ADD));
                connection.commit();
            }
        });
        assertValue(1, BALANCE);
    }

    @Test
    void autocommitKeepsItsBehavior() throws SQLException {
        client.mutex("a").run(hold -> {
            try (Connection connection = fenced.getConnection();
                    Statement statement = connection.createStatement()) {
                assertSame(connection, connection.unwrap(Connection.class));
                assertFails("missing", () -> run(connection, "SELECT missing FROM account"));
                assertFails("setAutoCommit(false)", () -> run(connection, " begin"));
                statement.setFetchSize(1);
                ResultSet rows = statement.executeQuery("SELECT 1 UNION SELECT 2 UNION SELECT 3");
                assertTrue(rows.next() && rows.next() && rows.next());
                assertTrue(connection.getAutoCommit());
            }
        });
    }

    @Test
    void fencesOnlyTheSelectedBlocks() throws SQLException {
        try (Connection connection = Fence.create()
                .only(hold -> hold.name().equals("selected"))
                .dataSource(pool)
                .getConnection()) {
            run(connection, ADD);
            client.semaphore("other", 2).call(hold -> run(connection, ADD));
            assertValue(0, ROWS);
            client.withLock("selected", hold -> run(connection, ADD));
            assertValue(1, ROWS);
        }
        assertValue(3, BALANCE);
    }

    @Test
    void fencesEachOfSeveralLocks() throws SQLException {
        try (Connection connection = fenced.getConnection()) {
            client.locks("a", "b").run(hold -> run(connection, ADD));
            assertValue(2, ROWS);
            run(plain, "UPDATE conclave_fence SET token = token + 1000 WHERE name = 'b'");
            assertThrows(
                    FenceOriginException.class, () -> client.locks("a", "b").run(hold -> run(connection, ADD)));
        }
        assertValue(1, BALANCE);
    }

    @Test
    void replacesTheRowOfAnEarlierSandbox() throws Throwable {
        try (Sandbox earlier = TestServer.shared().sandbox()) {
            write(earlier.client().mutex("a").acquire(), "statement", true);
        }
        run(plain, "UPDATE conclave_fence SET token = token + 1000");
        write(client.mutex("a").acquire(), "statement", true);
        assertValue(2, BALANCE);
    }

    @Test
    void warnsOnceOfAnUntestedDriver() throws SQLException {
        List<String> warnings = new ArrayList<>();
        Logger logger = Logger.getLogger(Fence.class.getPackageName());
        logger.setFilter(record -> !warnings.add(record.getMessage()));
        DatabaseMetaData renamed = replace(DatabaseMetaData.class, plain.getMetaData(), "getDriverName", "Other");
        for (Connection connection : List.of(plain, replace(Connection.class, plain, "getMetaData", renamed))) {
            client.withLock("a", hold -> run(Fence.create().connection(connection), ADD));
            client.withLock("a", hold -> run(Fence.create().connection(connection), ADD));
        }
        logger.setFilter(null);
        assertEquals(List.of("the SQL fence is not tested with Other; see docs/database.md"), warnings);
    }

    private static <T> T replace(Class<T> type, T target, String name, Object result) {
        return type.cast(Proxy.newProxyInstance(
                FenceTest.class.getClassLoader(),
                new Class<?>[] {type},
                (self, method, args) -> method.getName().equals(name) ? result : method.invoke(target, args)));
    }

    @Test
    @EnabledIfSystemProperty(named = "driver", matches = "mariadb")
    void transactionReplayIsRejected() throws SQLException {
        try (var byUrl = Databases.pool(URL + "&TransactionReplay", 1);
                var byProperty = Databases.pool(URL, 1)) {
            byProperty.addDataSourceProperty("transactionReplay", "true");
            for (var replaying : List.of(byUrl, byProperty)) {
                try (Connection connection = Fence.wrap(replaying).getConnection()) {
                    client.mutex("m").run(hold -> assertFails("remove transactionReplay", () -> run(connection, ADD)));
                }
            }
        }
        assertValue(0, BALANCE);
    }
}
