package io.github.conclavehq.conclave.boot;

import static io.github.conclavehq.conclave.boot.Applications.assertFails;
import static io.github.conclavehq.conclave.boot.Applications.eventually;
import static io.github.conclavehq.conclave.boot.Applications.scheduled;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.zaxxer.hikari.HikariDataSource;
import io.github.conclavehq.conclave.BusyException;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.Job;
import io.github.conclavehq.conclave.JobEnd;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.Mutex;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.junit.TestServer;
import io.github.conclavehq.conclave.spring.JobListener;
import io.github.conclavehq.conclave.spring.JobOutbox;
import jakarta.persistence.EntityManager;
import jakarta.persistence.EntityManagerFactory;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.Lock;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.boot.WebApplicationType;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Promise R8, with JPA and JDBC. */
@Timeout(120)
final class DatabaseTest {
    private static Sandbox sandbox;
    private static ConfigurableApplicationContext context;
    private static Bank bank;
    private static Accounts accounts;
    private static JdbcTemplate jdbc;
    private static long id;

    record Receipt(long account) {}

    /** The type of its body is known only from its subclass. */
    abstract static class Listener<T> {
        @JobListener(queue = "receipts")
        @Transactional
        public T send(T body, Job job) {
            return handle(body);
        }

        abstract T handle(T body);
    }

    /** With this annotation, ShedLock's advice is inside the transaction's. */
    @EnableTransactionManagement
    static class Receipts extends Listener<Receipt> {
        @Override
        Receipt handle(Receipt receipt) {
            accounts.findById(receipt.account()).orElseThrow().add(100);
            return receipt;
        }
    }

    @BeforeAll
    static void start() {
        sandbox = TestServer.shared().sandbox();
        context = Applications.on(sandbox, Receipts.class, Bank.class)
                .properties(
                        "conclave.fence.data-source=dataSource",
                        "spring.jpa.hibernate.ddl-auto=create",
                        "spring.datasource.hikari.maximum-pool-size=4")
                .run();
        bank = context.getBean(Bank.class);
        accounts = context.getBean(Accounts.class);
        jdbc = context.getBean(JdbcTemplate.class);
    }

    @AfterAll
    static void stop() {
        context.close();
        sandbox.close();
    }

    @BeforeEach
    void newAccount() {
        accounts.save(new Account(++id));
    }

    private static void add() {
        accounts.findById(id).orElseThrow().add(1);
    }

    private static long balance() {
        return jdbc.queryForObject("SELECT balance FROM wallet WHERE id = ?", Long.class, id);
    }

    private static void transaction(int propagation, Runnable code) {
        TransactionTemplate template = new TransactionTemplate(context.getBean(PlatformTransactionManager.class));
        template.setPropagationBehavior(propagation);
        template.executeWithoutResult(status -> code.run());
    }

    private static void transaction(Runnable code) {
        transaction(TransactionDefinition.PROPAGATION_REQUIRED, code);
    }

    private static void elsewhere(Runnable code) {
        CompletableFuture.runAsync(code, task -> new Thread(task).start()).join();
    }

    /** Does what Boot's open-in-view does for a request. */
    private static void inView(Runnable code) {
        EntityManagerFactory factory = context.getBean(EntityManagerFactory.class);
        try (EntityManager manager = factory.createEntityManager()) {
            TransactionSynchronizationManager.bindResource(factory, new EntityManagerHolder(manager));
            code.run();
        } finally {
            TransactionSynchronizationManager.unbindResource(factory);
        }
    }

    private static void onCompletion(Runnable code) {
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCompletion(int status) {
                code.run();
            }
        });
    }

    /** As many threads as the pool has connections book at once. */
    @Test
    void noUpdateIsLost() {
        IntStream.range(0, 4)
                .mapToObj(thread -> CompletableFuture.runAsync(
                        () -> IntStream.range(0, 10).forEach(i -> bank.book(id, DatabaseTest::add)),
                        task -> new Thread(task).start()))
                .toList()
                .forEach(CompletableFuture::join);
        assertEquals(40, balance());
    }

    @Test
    void callInViewIsRejectedBeforeItRuns() {
        inView(() -> {
            assertFails("spring.jpa.open-in-view=false", () -> bank.book(id, DatabaseTest::add));
            assertFails("spring.jpa.open-in-view=false", () -> scheduled(() -> bank.lead(DatabaseTest::add)));
            assertFails("spring.jpa.open-in-view=false", () -> bank.report(DatabaseTest::add));
        });
        assertEquals(0, balance());
    }

    @Test
    void transactionInViewIsRejectedUnderALockOfTheClient() {
        Mutex mutex = context.getBean(Conclave.class).mutex("account/" + id);
        inView(() -> {
            assertFails("spring.jpa.open-in-view=false", () -> mutex.run(hold -> transaction(DatabaseTest::add)));
            transaction(DatabaseTest::add);
        });
        mutex.run(hold -> transaction(TransactionDefinition.PROPAGATION_SUPPORTS, () -> {
            context.getBean(EntityManager.class).find(Account.class, id);
            transaction(DatabaseTest::add);
        }));
        assertEquals(2, balance());
    }

    @Test
    void explicitHoldIsFencedButNotReentrant() {
        try (var hold = context.getBean(Conclave.class).mutex("account/" + id).acquire()) {
            inView(() -> assertFails("spring.jpa.open-in-view=false", () -> transaction(DatabaseTest::add)));
            assertFails("was called in a transaction", () -> transaction(() -> bank.unfenced(id, () -> {})));
            transaction(DatabaseTest::add);
            assertEquals(
                    hold.token(),
                    jdbc.queryForObject("SELECT token FROM conclave_fence WHERE name = ?", Long.class, hold.name()));
        }
    }

    @Test
    void javaLockHasTheRulesOfABlock() {
        Lock lock = context.getBean(Conclave.class).lock("account/" + id);
        lock.lock();
        try {
            inView(() -> assertFails("spring.jpa.open-in-view=false", () -> transaction(DatabaseTest::add)));
            bank.unfenced(id, () -> {}); // it must not take the fence from the caller
            transaction(DatabaseTest::add);
        } finally {
            lock.unlock();
        }
        assertEquals(1, balance());
        assertEquals(
                1,
                jdbc.queryForObject("SELECT count(*) FROM conclave_fence WHERE name = ?", Long.class, "account/" + id));
    }

    @Test
    @Tag("slow")
    void successorEndsAnIdleTransaction() {
        assertThrows(
                LostException.class,
                () -> bank.book(id, () -> {
                    jdbc.update("UPDATE wallet SET balance = 1000 WHERE id = ?", id);
                    sandbox.breakLock("account/" + id);
                    elsewhere(() -> bank.book(id, DatabaseTest::add));
                }));
        assertEquals(1, balance());
    }

    @Test
    @Tag("slow")
    void bootsOpenInViewStopsTheStart() {
        assertFails("spring.jpa.open-in-view=false", () -> Applications.on(sandbox, Bank.class)
                .web(WebApplicationType.SERVLET)
                .run("--server.port=0", "--server.address=127.0.0.1", "--logging.level.root=OFF")
                .close());
    }

    @Test
    void lockInsideATransactionIsRejected() {
        assertFails("was called in a transaction", () -> transaction(() -> bank.book(id, DatabaseTest::add)));
        assertFails(
                "was called in a transaction", () -> transaction(() -> scheduled(() -> bank.lead(DatabaseTest::add))));
        transaction(() -> bank.separately(id, DatabaseTest::add));
        bank.book(id, () -> bank.book(id, DatabaseTest::add));
        assertEquals(2, balance());
    }

    static Stream<Arguments> writes() {
        Runnable update = () -> jdbc.update("UPDATE wallet SET balance = 1000 WHERE id = ?", id);
        return Stream.of(
                Arguments.argumentSet("autocommit", update),
                Arguments.argumentSet("repository", (Runnable) () -> accounts.save(new Account(id))),
                Arguments.argumentSet("dirty entity", (Runnable) () -> transaction(DatabaseTest::add)),
                Arguments.argumentSet(
                        "batch", (Runnable) () -> jdbc.batchUpdate("DELETE FROM wallet WHERE id = " + id)),
                Arguments.argumentSet("REQUIRES_NEW", (Runnable)
                        () -> transaction(() -> transaction(TransactionDefinition.PROPAGATION_REQUIRES_NEW, update))),
                Arguments.argumentSet("swallowed", (Runnable) () -> transaction(() -> {
                    assertThrows(RuntimeException.class, update::run);
                    update.run();
                })));
    }

    @ParameterizedTest
    @MethodSource("writes")
    void formerHolderCannotWrite(Runnable write) {
        assertThrows(
                LostException.class,
                () -> bank.withoutTransaction(id, () -> {
                    sandbox.breakLock("account/" + id);
                    elsewhere(() -> bank.book(id, DatabaseTest::add));
                    write.run();
                }));
        assertEquals(1, balance());
    }

    @Test
    @Tag("slow")
    void tasksOfShedLockCanOptOut() {
        String rows = " FROM conclave_fence WHERE name = 'shedlock/report'";
        jdbc.update("DELETE" + rows);
        try (var other = Applications.on(sandbox, Bank.class)
                .run("--conclave.fence.data-source=dataSource", "--conclave.fence.shedlock=false")) {
            other.getBean(Bank.class).report(() -> other.getBean(JdbcTemplate.class)
                    .update("UPDATE wallet SET balance = 10 WHERE id = ?", id));
        }
        assertEquals(10, balance());
        assertEquals(0, jdbc.queryForObject("SELECT count(*)" + rows, Long.class));
    }

    @Test
    void methodsAreFencedUnlessTheyOptOut() {
        String rows = "SELECT count(*) FROM conclave_fence WHERE name = ?";
        bank.unfenced(id, DatabaseTest::add);
        assertEquals(0, jdbc.queryForObject(rows, Long.class, "account/" + id));
        eventually(() -> scheduled(() -> bank.leadUnfenced(DatabaseTest::add)).isPresent());
        assertEquals(0, jdbc.queryForObject(rows, Long.class, "unfenced"));
        bank.book(id, DatabaseTest::add);
        context.getBean(Conclave.class).mutex("client").run(hold -> transaction(DatabaseTest::add));
        eventually(() -> scheduled(() -> bank.lead(DatabaseTest::add)).isPresent());
        bank.report(DatabaseTest::add);
        for (String name :
                List.of("account/" + id, "client", "shop/" + Bank.class.getName() + ".lead", "shedlock/report")) {
            assertEquals(1, jdbc.queryForObject(rows, Long.class, name), name);
        }
        assertInstanceOf(HikariDataSource.class, context.getBean(DataSource.class));
    }

    @Test
    void lockOutlastsTheCommit() {
        for (String name : List.of("account/" + id, "shedlock/report")) {
            AtomicBoolean held = new AtomicBoolean();
            Runnable code =
                    () -> TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                        @Override
                        public void afterCommit() {
                            held.set(sandbox.client().mutex(name).tryAcquire().isEmpty());
                        }
                    });
            if (name.startsWith("account")) {
                bank.book(id, code);
            } else {
                bank.report(code);
            }
            assertTrue(held.get(), name);
            sandbox.client().mutex(name).tryAcquire().orElseThrow().close();
        }
    }

    @Test
    void nameAndTimeoutAreChecked() {
        assertFails("which is null", () -> bank.unfenced(null, () -> {}));
        sandbox.client()
                .mutex("account/" + id)
                .run(hold -> assertThrows(BusyException.class, () -> bank.unfenced(id, () -> {})));
    }

    @Test
    void outboxFollowsTheTransaction() throws IOException {
        JobOutbox outbox = context.getBean(JobOutbox.class);
        Runnable send = () -> outbox.add(
                "receipts", new Receipt(id), job -> job.dedupId("r" + id).retain(Duration.ofHours(1)));
        assertFails("needs an open transaction", send::run);
        AtomicReference<RuntimeException> late = new AtomicReference<>();
        transaction(() -> onCompletion(() -> late.set(assertThrows(IllegalStateException.class, send::run))));
        assertInstanceOf(IllegalStateException.class, late.get());
        assertFails("needs an open transaction", () -> transaction(() -> OutboxTest.afterCommit(send)));
        assertFails(
                "undo",
                () -> bank.book(id, () -> {
                    send.run();
                    throw new IllegalStateException("undo");
                }));
        bank.book(id, send);
        assertEquals(1, sandbox.drainOutbox(System.getProperty("relay")));
        JobEnd end = sandbox.client().queue("receipts").await("r" + id, Duration.ofMinutes(1));
        assertEquals("{\"account\":" + id + "}", end.resultText());
        assertEquals(100, balance());
    }

    @Test
    void undecodableBodyIsBuried() {
        long job = sandbox.client().queue("receipts").enqueue("not JSON").id();
        JobEnd end = sandbox.client().queue("receipts").await(job, Duration.ofMinutes(1));
        assertEquals(JobEnd.Outcome.DEAD, end.outcome());
        assertTrue(end.error().contains("the body is no"), end.error());
    }
}
