package io.github.conclavehq.conclave.boot;

import static io.github.conclavehq.conclave.boot.Applications.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.JobEnd;
import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.Postpone;
import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.spring.JobListener;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledForJreRange;
import org.junit.jupiter.api.condition.JRE;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.availability.ApplicationAvailability;
import org.springframework.boot.availability.ApplicationAvailabilityBean;
import org.springframework.boot.availability.LivenessState;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.support.DefaultLifecycleProcessor;
import org.springframework.core.env.StandardEnvironment;
import org.springframework.core.env.SystemEnvironmentPropertySource;

@ConclaveTest
@Timeout(120)
final class ListenerTest {
    static class Listeners {
        final CountDownLatch three = new CountDownLatch(3);
        final CountDownLatch began = new CountDownLatch(1);
        final CountDownLatch interrupted = new CountDownLatch(1);
        final AtomicInteger calls = new AtomicInteger();

        @JobListener(queue = "parallel", concurrency = 2)
        public String meet() throws InterruptedException {
            three.countDown();
            return String.valueOf(three.await(30, TimeUnit.SECONDS));
        }

        @JobListener(queue = "failing")
        public void fail() {
            throw new IllegalStateException("call " + calls.incrementAndGet());
        }

        @JobListener(queue = "slow")
        public void sleep(String millis) throws InterruptedException {
            began.countDown();
            try {
                Thread.sleep(Long.parseLong(millis));
            } catch (InterruptedException e) {
                interrupted.countDown();
                throw e;
            }
        }

        @JobListener(queue = "thread")
        public String thread() {
            return Thread.currentThread().toString();
        }

        @JobListener(queue = "later")
        public Postpone later() {
            return calls.incrementAndGet() == 1 ? new Postpone(Duration.ZERO) : null;
        }
    }

    private static SpringApplicationBuilder listeners(Sandbox sandbox, String... settings) {
        return Applications.on(sandbox, Applications.Plain.class, Listeners.class)
                .properties(Stream.of(settings)
                        .map(setting -> "conclave.listeners." + setting)
                        .toArray(String[]::new));
    }

    private static long enqueue(Sandbox sandbox, String queue, String body) {
        return sandbox.client()
                .queue(queue)
                .enqueue(NewJob.of(body).backoff(Duration.ofMillis(1)).retain(Duration.ofHours(1)))
                .id();
    }

    private static JobEnd await(Sandbox sandbox, String queue, long id) {
        return sandbox.client().queue(queue).await(id, Duration.ofMinutes(1));
    }

    private static JobEnd run(Sandbox sandbox, String queue, String body) {
        return await(sandbox, queue, enqueue(sandbox, queue, body));
    }

    @Test
    @ExtendWith(OutputCaptureExtension.class)
    void propertiesSetConcurrencyAttemptsAndTimeLimit(Sandbox sandbox, CapturedOutput log) throws InterruptedException {
        try (var context = listeners(
                        sandbox,
                        "queues.parallel.concurrency=3",
                        "max-attempts=2",
                        "queues.slow.max-attempts=1",
                        "queues.slow.timeout=1s")
                .run()) {
            Listeners bean = context.getBean(Listeners.class);
            for (long id : Stream.of("a", "b", "c")
                    .map(body -> enqueue(sandbox, "parallel", body))
                    .toList()) {
                assertEquals("true", await(sandbox, "parallel", id).resultText());
            }
            JobEnd failed = run(sandbox, "failing", "");
            assertEquals(JobEnd.Outcome.DEAD, failed.outcome());
            assertTrue(failed.error().endsWith("call 2"), failed.error());
            sandbox.client().call("QueueService/KickJobs", "{\"queue\":\"failing\"}");
            eventually(() -> sandbox.client().queue("failing").stats().dead() == 1);
            assertEquals(4, bean.calls.get(), "a job that is retried by hand has all its attempts again");
            assertEquals(JobEnd.Outcome.DEAD, run(sandbox, "slow", "600000").outcome());
            assertTrue(bean.interrupted.await(30, TimeUnit.SECONDS));
            eventually(() -> log.getAll().contains("is dead-lettered: the job has had its 1 attempts"));
        }
    }

    static class Punctuated {
        @JobListener(queue = "sendSms", cron = "@daily")
        public void sms() {}

        @JobListener(queue = "send-mail", cron = "@daily")
        public void mail() {}

        @JobListener(queue = "mail:eu", cron = "@daily")
        public void europe() {}

        @JobListener(queue = "mail:us", cron = "@daily")
        public void america() {}
    }

    @Test
    void propertiesReachQueuesWhoseNamesBootChanges(Sandbox sandbox) {
        StandardEnvironment environment = new StandardEnvironment();
        environment
                .getPropertySources()
                .addFirst(new SystemEnvironmentPropertySource(
                        "test-systemEnvironment",
                        Map.of(
                                "CONCLAVE_LISTENERS_QUEUES_SENDSMS_ENABLED",
                                "false",
                                "CONCLAVE_LISTENERS_QUEUES_SENDMAIL_ENABLED",
                                "false")));
        Applications.on(sandbox, Applications.Plain.class, Punctuated.class)
                .environment(environment)
                .run(
                        "--conclave.listeners.queues.mail:eu.enabled=false",
                        "--conclave.listeners.queues[sendSms].concurrency=2")
                .close();
        sandbox.client().schedule("spring/mail:us").pause();
        for (String queue : List.of("sendSms", "send-mail", "mail:eu")) {
            assertThrows(ConclaveException.class, sandbox.client().schedule("spring/" + queue)::pause, queue);
        }
    }

    @Test
    void timeLimitOfZeroRemovesTheStoredOne(Sandbox sandbox) {
        listeners(sandbox, "queues.slow.timeout=100ms").run().close();
        try (var context =
                listeners(sandbox, "queues.slow.timeout=0", "max-attempts=1").run()) {
            assertEquals(JobEnd.Outcome.DONE, run(sandbox, "slow", "600").outcome());
        }
    }

    static class Stuck {
        final CompletableFuture<Boolean> freed = new CompletableFuture<>();

        @JobListener(queue = "stuck", concurrency = 6)
        public void ignoreInterrupts() {
            freed.join();
        }
    }

    @Test
    void threadsThatPileUpBreakTheLiveness(Sandbox sandbox) {
        try (var context = Applications.on(
                        sandbox, Applications.Plain.class, Stuck.class, ApplicationAvailabilityBean.class)
                .run("--conclave.listeners.timeout=500ms", "--conclave.listeners.grace=0")) {
            ApplicationAvailability availability = context.getBean(ApplicationAvailability.class);
            assertEquals(LivenessState.CORRECT, availability.getLivenessState());
            for (int i = 0; i < 12; i++) {
                enqueue(sandbox, "stuck", "");
            }
            try {
                eventually(() -> availability.getLivenessState() == LivenessState.BROKEN);
            } finally {
                context.getBean(Stuck.class).freed.complete(true);
            }
        }
    }

    @Test
    void listenersCanBeTurnedOff(Sandbox sandbox) {
        enqueue(sandbox, "failing", "");
        try (var context = listeners(sandbox, "enabled=false", "queues.thread.enabled=true")
                .run()) {
            assertTrue(run(sandbox, "thread", "").resultText().startsWith("Thread["));
            assertEquals(0, context.getBean(Listeners.class).calls.get());
            assertEquals(1, sandbox.client().queue("failing").stats().ready());
        }
    }

    @Test
    void returnedPostponeIsNoResult(Sandbox sandbox) {
        try (var context = listeners(sandbox).run()) {
            assertEquals(JobEnd.Outcome.DONE, run(sandbox, "later", "").outcome());
            assertEquals(2, context.getBean(Listeners.class).calls.get());
        }
    }

    @Test
    void graceOutlastsTheTimeOfSpringsPhase(Sandbox sandbox) throws InterruptedException {
        long id = enqueue(sandbox, "slow", "1500");
        try (var context = listeners(sandbox, "grace=1m")
                .initializers(each -> {
                    var phases = new DefaultLifecycleProcessor();
                    phases.setBeanFactory(each.getBeanFactory());
                    phases.setTimeoutPerShutdownPhase(10);
                    each.getBeanFactory().registerSingleton("lifecycleProcessor", phases);
                })
                .run()) {
            context.getBean(Listeners.class).began.await();
        }
        assertEquals(
                JobEnd.Outcome.DONE,
                sandbox.client().queue("slow").await(id, Duration.ofSeconds(5)).outcome());
    }

    @Test
    void jobIsReturnedAfterTheGrace(Sandbox sandbox) throws InterruptedException {
        enqueue(sandbox, "slow", "15000"); // the default would let it finish
        try (var context =
                listeners(sandbox, "grace=0", "queues.slow.timeout=1h").run()) {
            context.getBean(Listeners.class).began.await();
        }
        assertEquals(1, sandbox.client().queue("slow").stats().ready());
    }

    @Test
    @EnabledForJreRange(min = JRE.JAVA_21)
    void threadsAreVirtualIfThoseOfTheApplicationAre(Sandbox sandbox) {
        try (var context = listeners(sandbox).run("--spring.threads.virtual.enabled=true")) {
            assertTrue(run(sandbox, "thread", "").resultText().startsWith("VirtualThread["));
        }
    }
}
