package io.github.conclavehq.conclave.boot;

import static io.github.conclavehq.conclave.boot.Applications.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.Term;
import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.spring.JobListener;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.context.ConfigurableApplicationContext;

@ConclaveTest
@Timeout(120)
final class CronTest {
    private static final String NAME = "spring/purge";

    private Sandbox sandbox;

    static class Purge {
        @JobListener(queue = "purge", cron = "${cron:}")
        public void purge() {}
    }

    /** Its schedule is examined after that of the other listener. */
    static class Marker {
        @JobListener(queue = "marker")
        public void mark() {}
    }

    @BeforeEach
    void keep(Sandbox given) {
        sandbox = given;
    }

    private ConfigurableApplicationContext start(String... arguments) {
        return Applications.on(sandbox, Applications.Plain.class, Purge.class, Marker.class)
                .run(arguments);
    }

    private boolean exists(String name) {
        return sandbox.client().call("ScheduleService/ListSchedules", "{}").contains('"' + name + '"');
    }

    private void awaitLeader(boolean present) {
        eventually(() -> sandbox.client().election(NAME).leader().isPresent() == present);
    }

    /** Starts a process without a cron, and waits until it has examined the schedule. */
    private ConfigurableApplicationContext startWithoutCron(String... arguments) {
        NewJob job = NewJob.of("").header("spring-application", "shop");
        sandbox.client().schedule("spring/marker").set("@yearly", "marker", job);
        ConfigurableApplicationContext context = start(arguments);
        eventually(() -> !exists("spring/marker"));
        return context;
    }

    @Test
    void listenerWithoutACronDeletesTheSchedule() {
        start("--cron=@daily").close();
        assertTrue(exists(NAME));
        try (var context = start()) {
            eventually(() -> !exists(NAME));
        }
    }

    @Test
    void scheduleOfAnotherOwnerStays() {
        start("--cron=@daily", "--spring.application.name=other").close();
        startWithoutCron().close();
        assertTrue(exists(NAME));
        sandbox.client().schedule(NAME).set("@daily", "purge", NewJob.of(""));
        startWithoutCron().close();
        assertTrue(exists(NAME));
    }

    @Test
    void scheduleStaysWhileAProcessHasTheCron() {
        try (var withCron = start("--cron=@daily")) {
            awaitLeader(true);
            startWithoutCron().close();
            assertTrue(exists(NAME));
        }
    }

    @Test
    @Tag("slow")
    void scheduleOutlastsARestartButNotARollingDeployment() {
        try (var old = start("--cron=@daily")) {
            awaitLeader(true);
            sandbox.client().schedule(NAME).pause();
            try (var next = startWithoutCron("--conclave.ttl=500ms")) {
                old.close();
                awaitLeader(false);
                try (var restarted = start("--cron=@daily")) {
                    awaitLeader(true);
                    assertTrue(sandbox.client().schedule(NAME).get().paused());
                }
                eventually(() -> !exists(NAME));
            }
        }
    }

    @Test
    void processThatStartsDuringTheDeletionRestoresTheSchedule() {
        try (Term remover = sandbox.client().election(NAME).campaign();
                var context = start("--cron=@daily")) {
            sandbox.client().schedule(NAME).delete();
            remover.close();
            eventually(() -> exists(NAME));
            assertEquals("@daily", sandbox.client().schedule(NAME).get().cron());
        }
    }
}
