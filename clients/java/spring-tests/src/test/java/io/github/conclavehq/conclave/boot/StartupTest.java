package io.github.conclavehq.conclave.boot;

import static io.github.conclavehq.conclave.boot.Applications.assertFails;
import static io.github.conclavehq.conclave.boot.Applications.scheduled;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.JobQueue;
import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.spring.JobListener;
import io.github.conclavehq.conclave.spring.LeaderOnly;
import io.github.conclavehq.conclave.spring.Locked;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.Timer;
import java.util.TimerTask;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIf;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.config.BeanFactoryPostProcessor;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Lazy;
import org.springframework.context.event.EventListener;
import org.springframework.data.repository.Repository;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.orm.jpa.support.OpenEntityManagerInViewFilter;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.concurrent.SimpleAsyncTaskScheduler;
import org.springframework.scheduling.config.FixedRateTask;
import org.springframework.scheduling.config.ScheduledTaskRegistrar;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.util.ClassUtils;
import org.springframework.web.servlet.mvc.method.annotation.StreamingResponseBody;
import reactor.core.publisher.Mono;

/** An annotation that could not protect its method stops the application's start. */
@ConclaveTest
final class StartupTest {
    static class Private {
        @Locked("a")
        private void run() {}
    }

    static class Final {
        @LeaderOnly
        public final void run() {}
    }

    @Lazy
    static class Static {
        @Locked("a")
        public static void run() {}
    }

    static class Reactive {
        @Locked("a")
        public Mono<String> run() {
            return Mono.empty();
        }
    }

    static class Misspelled {
        @Locked("account/#{#acount}")
        public void run(long account) {}
    }

    static class WithoutBraces {
        @Locked("account/#id")
        public void run(long id) {}
    }

    static class Concatenated {
        @Locked("#{'account/' + #id}")
        public void run(Object id) {}
    }

    static class FutureListener {
        @JobListener(queue = "q")
        public CompletableFuture<String> run() {
            return new CompletableFuture<>();
        }
    }

    static class EarlyDataSource {
        @Bean
        static DriverManagerDataSource early() {
            return new DriverManagerDataSource();
        }

        @Bean
        static BeanFactoryPostProcessor readsSettings() {
            return beans -> beans.getBean("early");
        }
    }

    static class TransactionAware {
        @Bean
        TransactionAwareDataSourceProxy aware() {
            return new TransactionAwareDataSourceProxy(new DriverManagerDataSource());
        }
    }

    static class WithoutDataSource {
        @Locked(value = "a", fenced = true)
        public void run() {}
    }

    static class Primitive {
        @LeaderOnly
        public int run() {
            return 1;
        }
    }

    @EnableTransactionManagement(order = 0)
    static class TransactionFirst {
        @Locked("a")
        @Transactional
        public void run() {}
    }

    static class TooEarly implements BeanPostProcessor, org.springframework.core.PriorityOrdered {
        @Override
        public int getOrder() {
            return 0;
        }

        @Locked("a")
        public void run() {}
    }

    static class SixFields {
        @JobListener(queue = "q", cron = "0 0 3 * * *")
        public void run() {}
    }

    static class InvalidCron {
        @JobListener(queue = "q", cron = "99 3 * * *")
        public void run() {}
    }

    static class AsyncListener {
        @JobListener(queue = "q")
        @Async
        public void run() {}
    }

    static class WithoutJackson {
        @JobListener(queue = "q")
        public void run(List<String> body) {}
    }

    static class FutureTask {
        @SchedulerLock(name = "a")
        public CompletableFuture<String> run() {
            return new CompletableFuture<>();
        }
    }

    static class SkippingListener {
        @JobListener(queue = "q")
        @SchedulerLock(name = "a")
        public void run() {}
    }

    static class Callback {
        @jakarta.annotation.PostConstruct
        @Locked("a")
        public void run() {}
    }

    static class Download {
        @Locked("a")
        public ResponseEntity<StreamingResponseBody> run() {
            return null;
        }
    }

    static class WrappedFuture {
        @Locked("a")
        public Optional<CompletableFuture<String>> run() {
            return Optional.empty();
        }
    }

    record Report(Report previous, Stream<String> rows) {}

    static class LazyComponent {
        @Locked("a")
        public List<Report> run() {
            return List.of();
        }
    }

    static class Supplying {
        @Locked("a")
        public Supplier<String> run() {
            return () -> "late";
        }
    }

    static class UnscheduledLeader {
        @LeaderOnly
        public Optional<String> run() {
            return Optional.of("led");
        }
    }

    static class Triggers {
        private final UnscheduledLeader leader;

        Triggers(UnscheduledLeader leader) {
            this.leader = leader;
        }

        @Scheduled(initialDelay = 1, fixedDelay = 1, timeUnit = TimeUnit.HOURS)
        public Optional<String> hourly() {
            return leader.run();
        }

        @Scheduled(cron = "0 0 3 29 2 *")
        public void byCron() {
            leader.run();
        }
    }

    private static SpringApplicationBuilder triggered(Sandbox sandbox) {
        return Applications.on(sandbox, Applications.Plain.class, UnscheduledLeader.class, Triggers.class);
    }

    private static SpringApplicationBuilder untriggered(Sandbox sandbox) {
        return Applications.on(sandbox, Applications.Plain.class, UnscheduledLeader.class);
    }

    static class LeadingListener {
        @EventListener
        @LeaderOnly
        public void on(Duration event) {}
    }

    static class LeadingTransactionalListener {
        @TransactionalEventListener
        @LeaderOnly
        public void on(Duration event) {}
    }

    static class Events {
        @Autowired
        UnscheduledLeader leader;

        @EventListener
        public void on(Duration event) {
            leader.run();
        }

        @Scheduled(initialDelay = 1, fixedDelay = 1, timeUnit = TimeUnit.HOURS)
        @LeaderOnly("shared")
        public Optional<String> poll() {
            return Optional.of("led");
        }
    }

    @Test
    void callWithoutAScheduleIsRejectedEvenInTheLeader(Sandbox sandbox) {
        try (var context = triggered(sandbox)
                .sources(Events.class, LifecycleTest.Scheduling.class)
                .run()) {
            Events events = context.getBean(Events.class);
            assertEquals(Optional.of("led"), scheduled(events::poll));
            assertFails("use @Locked", () -> context.publishEvent(Duration.ZERO));
            assertFails("use @Locked", events::poll);
            assertFails("use @Locked", context.getBean(UnscheduledLeader.class)::run);
            assertFails("use @Locked", context.getBean(Triggers.class)::hourly);
        }
    }

    @EnableAsync
    @EnableScheduling
    static class RealTasks {
        static final Set<String> RAN = ConcurrentHashMap.newKeySet();

        @Autowired
        UnscheduledLeader leader;

        @Scheduled(cron = "* * * * * *")
        @LeaderOnly
        public void byCron() {
            RAN.add("cron");
        }

        @Async
        @Scheduled(fixedDelay = 200)
        @LeaderOnly
        public void async() {
            RAN.add("async");
        }

        @Async
        @Scheduled(fixedDelay = 200)
        public void asyncCaller() {
            leader.run().ifPresent(RAN::add);
        }
    }

    @Test
    void schedulerCallsByCronAndAsynchronously(Sandbox sandbox) {
        try (var context = untriggered(sandbox).sources(RealTasks.class).run()) {
            Applications.eventually(() -> context.isRunning() && RealTasks.RAN.equals(Set.of("cron", "async", "led")));
        }
    }

    @Test
    void periodicTaskWithoutAnAnnotationKeepsTheLead(Sandbox sandbox) {
        Duration hour = Duration.ofHours(1);
        ScheduledExecutorService executor = Executors.newSingleThreadScheduledExecutor();
        Timer timer = new Timer(true);
        try (var threadPerTask = new SimpleAsyncTaskScheduler()) {
            ScheduledTaskRegistrar registrar = new ScheduledTaskRegistrar();
            registrar.setScheduler(threadPerTask);
            for (Consumer<Runnable> schedule : List.<Consumer<Runnable>>of(
                    task -> executor.scheduleWithFixedDelay(task, 0, 1, TimeUnit.HOURS),
                    task -> threadPerTask.scheduleWithFixedDelay(task, hour),
                    task -> timer.schedule(timerTask(task), 0, hour.toMillis()),
                    task -> registrar.scheduleFixedRateTask(new FixedRateTask(task, hour, Duration.ZERO)))) {
                try (var worker = untriggered(sandbox).run();
                        var web = untriggered(sandbox).run()) {
                    CompletableFuture<Optional<String>> first = new CompletableFuture<>();
                    schedule.accept(() -> first.complete(
                            worker.getBean(UnscheduledLeader.class).run()));
                    assertEquals(
                            Optional.of("led"),
                            first.orTimeout(1, TimeUnit.MINUTES).join());
                    assertEquals(Optional.empty(), scheduled(web.getBean(UnscheduledLeader.class)::run));
                }
            }
        } finally {
            executor.shutdownNow();
            timer.cancel();
        }
    }

    private static TimerTask timerTask(Runnable task) {
        return new TimerTask() {
            @Override
            public void run() {
                task.run();
            }
        };
    }

    @Test
    void jobCannotCallALeadersMethod(Sandbox sandbox) {
        try (var context = triggered(sandbox).run()) {
            JobQueue queue = sandbox.client().queue("q");
            long id = queue.enqueue(NewJob.of("").maxAttempts(1)).id();
            try (var worker = queue.worker()
                    .start(job -> context.getBean(UnscheduledLeader.class).run())) {
                String error = queue.await(id, Duration.ofMinutes(1)).error();
                assertTrue(error.contains("remove @LeaderOnly"), worker + ": " + error);
            }
        }
    }

    @Test
    void onlyAFrequentTaskMayCallALeadersMethod(Sandbox sandbox) {
        try (var context =
                triggered(sandbox).sources(LifecycleTest.Scheduling.class).run()) {
            Triggers triggers = context.getBean(Triggers.class);
            assertEquals(Optional.of("led"), scheduled(triggers::hourly));
            assertFails("would skip a time", triggers::byCron);
        }
    }

    @EnableScheduling
    static class DailyLeader {
        @LeaderOnly
        @Scheduled(fixedDelayString = "${period:24}", timeUnit = TimeUnit.HOURS)
        public void run() {}
    }

    @EnableScheduling
    static class OneTimeLeader {
        @LeaderOnly
        @Scheduled(initialDelay = 1000)
        public void run() {}
    }

    static class LeadingRepository implements Repository<Account, Long> {
        @LeaderOnly
        @Scheduled(fixedDelay = 1000)
        public void run() {}
    }

    @EnableScheduling
    static class FrequentLeader {
        @LeaderOnly
        @Scheduled(fixedRateString = "PT1H")
        @Scheduled(fixedDelayString = "${period:30s}")
        @Scheduled(fixedDelayString = "#{60 * 1000}")
        @Scheduled(cron = "${cron:-}")
        @Scheduled(cron = "*/10 * * * * *")
        @Scheduled(cron = "59 59 * * * ?", zone = "Europe/Berlin")
        @Scheduled(cron = "@hourly")
        public void run() {}
    }

    @Test
    void shortPeriodsStartInEachNotation(Sandbox sandbox) {
        Applications.on(sandbox, Applications.Plain.class, FrequentLeader.class)
                .run()
                .close();
    }

    @EnableScheduling
    static class LeaderWithCron {
        @LeaderOnly
        @Scheduled(cron = "${cron:0 0 3 * * *}")
        public void run() {}
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"0 * 0-22 * * *", "0 * * * * MON-SAT", "0 * * 1-30 * *", "0 * * * 1,3-12 *", "0 0 0 30 2 *"})
    void cronWithALongGapIsRejected(String cron, Sandbox sandbox) {
        assertFails("would skip a time", () -> Applications.on(sandbox, Applications.Plain.class, LeaderWithCron.class)
                .run("--cron=" + cron, "--logging.level.root=OFF")
                .close());
    }

    @Retention(RetentionPolicy.RUNTIME)
    @Locked("a")
    @interface Composed {}

    @Composed
    static class AnnotatedClass {
        public void run() {}
    }

    static class InView {
        @Bean
        static OpenEntityManagerInViewFilter filter() {
            return new OpenEntityManagerInViewFilter();
        }
    }

    static class LockedInView extends InView {
        @Locked("a")
        public void run() {}
    }

    static class TaskInView extends InView {
        @SchedulerLock(name = "a")
        public void run() {}
    }

    static class ScheduledInView extends InView {
        @Scheduled(fixedDelay = 1000)
        @LeaderOnly
        @Locked("a")
        @SchedulerLock(name = "a")
        public void run() {}
    }

    @Test
    void scheduledMethodsStartWithOpenInView(Sandbox sandbox) {
        try (var context = Applications.on(sandbox, Applications.Plain.class, ScheduledInView.class)
                .run()) {
            assertTrue(context.isRunning());
        }
    }

    static boolean isBoot4() {
        return ClassUtils.isPresent("org.springframework.resilience.annotation.Retryable", null);
    }

    @Test
    @EnabledIf("isBoot4")
    void retryOutsideTheLockIsReported(Sandbox sandbox) throws ClassNotFoundException {
        Class<?> bean = Class.forName(getClass().getPackageName() + ".Retrying");
        mistakeIsReported(bean, "put @Retryable on the caller", sandbox);
    }

    static Stream<Arguments> mistakes() {
        return Stream.of(
                Arguments.of(Download.class, "must finish its work"),
                Arguments.of(WrappedFuture.class, "must finish its work"),
                Arguments.of(LeaderWithCron.class, "would skip a time"),
                Arguments.of(DailyLeader.class, "would skip a time"),
                Arguments.of(OneTimeLeader.class, "would skip a time"),
                Arguments.of(LeadingRepository.class, "Spring Data repository"),
                Arguments.of(LeadingListener.class, "drop its events; use @Locked"),
                Arguments.of(LeadingTransactionalListener.class, "drop its events; use @Locked"),
                Arguments.of(LazyComponent.class, "must finish its work"),
                Arguments.of(Supplying.class, "must finish its work"),
                Arguments.of(AnnotatedClass.class, "annotation of the class"),
                Arguments.of(LockedInView.class, "spring.jpa.open-in-view=false"),
                Arguments.of(TaskInView.class, "spring.jpa.open-in-view=false"),
                Arguments.of(SkippingListener.class, "would finish the jobs"),
                Arguments.of(Callback.class, "lifecycle callback"),
                Arguments.of(Private.class, "must not be private"),
                Arguments.of(Final.class, "must not be private, final"),
                Arguments.of(Static.class, "or static"),
                Arguments.of(Reactive.class, "cannot be reactive"),
                Arguments.of(Misspelled.class, "#acount, which is no parameter"),
                Arguments.of(WithoutBraces.class, "write a parameter as #{#name}"),
                Arguments.of(Concatenated.class, "has a +"),
                Arguments.of(FutureListener.class, "or return a future"),
                Arguments.of(WithoutDataSource.class, "set conclave.fence.data-source"),
                Arguments.of(Primitive.class, "cannot return a primitive"),
                Arguments.of(TransactionFirst.class, "would commit after its release"),
                Arguments.of(TooEarly.class, "has no proxy"),
                Arguments.of(SixFields.class, "five fields"),
                Arguments.of(InvalidCron.class, "99"),
                Arguments.of(AsyncListener.class, "must not be @Async"),
                Arguments.of(WithoutJackson.class, "need a Jackson mapper"),
                Arguments.of(FutureTask.class, "returns a future"));
    }

    @ParameterizedTest
    @MethodSource("mistakes")
    void mistakeIsReported(Class<?> bean, String message, Sandbox sandbox) {
        assertFails(message, () -> Applications.on(sandbox, Applications.Plain.class, bean)
                .properties("logging.level.root=OFF")
                .run()
                .close());
    }

    @Test
    void transactionAwareProxyIsReported(Sandbox sandbox) {
        assertFails("the pool's bean", () -> Applications.on(sandbox, Applications.Plain.class, TransactionAware.class)
                .run("--conclave.fence.data-source=aware", "--logging.level.root=OFF")
                .close());
    }

    @Test
    void earlyDataSourceIsReported(Sandbox sandbox) {
        assertFails(
                "too early to fence", () -> Applications.on(sandbox, Applications.Plain.class, EarlyDataSource.class)
                        .run("--conclave.fence.data-source=early", "--logging.level.root=OFF")
                        .close());
    }

    @Test
    void unknownDataSourceIsReported(Sandbox sandbox) {
        assertFails("none named \"typo\"", () -> Applications.on(sandbox, Applications.Plain.class)
                .run("--conclave.fence.data-source=typo", "--logging.level.root=OFF")
                .close());
    }
}
