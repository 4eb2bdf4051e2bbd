package io.github.conclavehq.conclave.boot;

import static io.github.conclavehq.conclave.boot.Applications.assertFails;
import static io.github.conclavehq.conclave.boot.Applications.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.Instance;
import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.spring.JobListener;
import io.github.conclavehq.conclave.spring.LeaderOnly;
import io.github.conclavehq.conclave.spring.Locked;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import javax.sql.DataSource;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;

/** The properties that no other test sets. The database is PostgreSQL. */
@ConclaveTest
@Timeout(120)
final class PropertiesTest {
    @EnableSchedulerLock(defaultLockAtMostFor = "1m")
    static class Tasks {
        @Bean
        static DataSource dataSource() {
            return new DriverManagerDataSource(System.getProperty("jdbc.url"));
        }

        @SchedulerLock(name = "report")
        public void report(Runnable code) {
            code.run();
        }

        @SchedulerLock(name = "vacuum")
        public void vacuum(Runnable code) {
            code.run();
        }
    }

    private static SpringApplicationBuilder tasks(Sandbox sandbox) {
        return Applications.on(sandbox, Applications.Plain.class, Tasks.class)
                .properties("conclave.fence.data-source=dataSource");
    }

    private static JdbcTemplate jdbc(ApplicationContext context) {
        return new JdbcTemplate(context.getBean(DataSource.class));
    }

    @Test
    void databaseClosesIdleTransactionsOnlyWithTheProperty(Sandbox sandbox) {
        Map.of("", "0", "7s", "7s").forEach((property, setting) -> {
            try (var context = tasks(sandbox).run("--conclave.fence.idle-timeout=" + property)) {
                context.getBean(Tasks.class)
                        .report(() -> assertEquals(
                                setting,
                                jdbc(context)
                                        .queryForObject("SHOW idle_in_transaction_session_timeout", String.class)));
            }
        });
    }

    @Test
    void statementThatAllowsNoTransactionNamesTheOptOut(Sandbox sandbox) {
        try (var context = tasks(sandbox).run("--conclave.fence.unfenced-tasks=other,vacuum")) {
            Tasks tasks = context.getBean(Tasks.class);
            for (String sql : List.of("VACUUM account", "DO 'BEGIN COMMIT; END'")) {
                assertFails(
                        "conclave.fence.unfenced-tasks",
                        () -> tasks.report(() -> jdbc(context).execute(sql)));
                tasks.vacuum(() -> jdbc(context).execute(sql));
            }
        }
    }

    /** ShedLock does not lock again for the annotation, and the provider has not recognized the task. */
    @Test
    void taskWithoutABlockIsRejected(Sandbox sandbox) {
        try (var context = tasks(sandbox).run()) {
            LockProvider provider = context.getBean(LockProvider.class);
            var executor = new DefaultLockingTaskExecutor(lock ->
                    CompletableFuture.supplyAsync(() -> provider.lock(lock)).join());
            Runnable task = () -> context.getBean(Tasks.class).report(() -> {});
            assertFails(
                    "would run without the fence",
                    () -> executor.executeWithLock(
                            task,
                            new LockConfiguration(Instant.now(), "report", Duration.ofMinutes(1), Duration.ZERO)));
        }
    }

    @Test
    void instanceHasItsZoneAndMetadata(Sandbox sandbox) {
        try (var context = Applications.on(sandbox, Applications.Plain.class)
                .run(
                        "--local.server.port=8080",
                        "--conclave.discovery.zone=eu",
                        "--conclave.discovery.metadata.version=2")) {
            eventually(() -> !sandbox.client().registry().instances("shop").isEmpty());
            Instance instance = sandbox.client().registry().instances("shop").get(0);
            assertEquals("eu", instance.zone());
            assertEquals(Map.of("version", "2"), instance.metadata());
        }
    }

    @EnableScheduling
    static class Unused {
        @JobListener(queue = "lazy")
        public void handle() {}

        @Scheduled(fixedDelay = 1000)
        @LeaderOnly("lazy")
        public void poll() {}
    }

    @Test
    void lazyBeansListenLeadAndAreChecked(Sandbox sandbox) {
        String lazy = "--spring.main.lazy-initialization=true";
        sandbox.client().queue("lazy").enqueue("job");
        try (var context =
                Applications.on(sandbox, Applications.Plain.class, Unused.class).run(lazy)) {
            eventually(() -> sandbox.client().queue("lazy").stats().ready() == 0);
            eventually(() -> sandbox.client().election("lazy").leader().isPresent());
        }
        assertFails("must not be private", () -> Applications.on(
                        sandbox, Applications.Plain.class, StartupTest.Private.class)
                .run(lazy, "--logging.level.root=OFF")
                .close());
    }

    /** A process that holds a lock until its standard input is closed. */
    static class Holder {
        @Locked("held")
        public void hold() throws IOException {
            System.out.println("holding");
            System.in.read();
        }

        public static void main(String[] arguments) throws IOException {
            try (var context =
                    SpringApplication.run(new Class<?>[] {Applications.Plain.class, Holder.class}, arguments)) {
                context.getBean(Holder.class).hold();
            }
        }
    }

    private static Process hold(Sandbox sandbox, String... properties) throws IOException {
        List<String> command = new ArrayList<>(List.of(
                System.getProperty("java.home") + "/bin/java",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                System.getProperty("java.class.path"),
                Holder.class.getName(),
                "--spring.main.web-application-type=none",
                "--spring.cloud.compatibility-verifier.enabled=false"));
        command.addAll(List.of(properties));
        ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true);
        builder.environment().putAll(sandbox.environment());
        Process process = builder.start();
        assertTrue(process.inputReader().lines().anyMatch("holding"::equals));
        return process;
    }

    @Test
    @Tag("slow")
    void exitOnLossHaltsTheProcess(Sandbox sandbox) throws Exception {
        Process holder = hold(sandbox, "--conclave.exit-on-loss=true");
        try {
            sandbox.breakLock("held");
            assertTrue(holder.waitFor(1, TimeUnit.MINUTES));
            assertEquals(4, holder.exitValue());
        } finally {
            holder.destroyForcibly();
        }
    }

    @Test
    @Tag("slow")
    void releaseOnDisconnectPrecedesTheTtl(Sandbox sandbox) throws IOException {
        hold(sandbox, "--conclave.ttl=10m", "--conclave.release-on-disconnect=3s")
                .destroyForcibly();
        sandbox.client().mutex("held").timeout(Duration.ofMinutes(1)).acquire().close();
    }
}
