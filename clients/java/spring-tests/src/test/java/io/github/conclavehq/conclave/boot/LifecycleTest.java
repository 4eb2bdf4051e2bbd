package io.github.conclavehq.conclave.boot;

import static io.github.conclavehq.conclave.boot.Applications.assertFails;
import static io.github.conclavehq.conclave.boot.Applications.eventually;
import static io.github.conclavehq.conclave.boot.Applications.scheduled;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Hold;
import io.github.conclavehq.conclave.Job;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.Term;
import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.spring.JobListener;
import io.github.conclavehq.conclave.spring.LeaderOnly;
import io.github.conclavehq.conclave.spring.Locked;
import io.micrometer.core.instrument.MeterRegistry;
import io.micrometer.core.instrument.observation.DefaultMeterObservationHandler;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationHandler;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.ReceiverContext;
import io.micrometer.observation.transport.SenderContext;
import java.io.IOException;
import java.time.Duration;
import java.time.ZoneId;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.discovery.ReactiveDiscoveryClient;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.data.domain.PageImpl;
import org.springframework.http.ResponseEntity;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.web.servlet.mvc.method.annotation.StreamingResponseBody;
import reactor.core.publisher.Mono;

@ConclaveTest
@Timeout(120)
final class LifecycleTest {
    @EnableScheduling
    static class Scheduling {}

    static class Service {
        private static final ThreadLocal<Runnable> CODE = ThreadLocal.withInitial(() -> () -> {});

        @Scheduled(initialDelay = 1, fixedDelay = 1, timeUnit = TimeUnit.HOURS)
        @LeaderOnly("shop")
        public Optional<String> lead() {
            Runnable code = CODE.get();
            CODE.remove();
            code.run();
            return Optional.of("led");
        }

        @Locked("m/#{#key}")
        public void lock(Object key, Runnable code) {
            code.run();
        }

        @JobListener(queue = "echo", concurrency = 2)
        public String echo(String body, Job job) {
            return body + job.headers().getOrDefault("trace", "");
        }

        @JobListener(queue = "nightly", cron = "0 3 * * *", zone = "Europe/Berlin")
        public void nightly() {}
    }

    private static SpringApplicationBuilder service(Sandbox sandbox) {
        return Applications.on(sandbox, Applications.Plain.class, Service.class, Scheduling.class);
    }

    private static boolean leads(ApplicationContext context, Runnable code) {
        Service.CODE.set(code);
        return scheduled(context.getBean(Service.class)::lead).isPresent();
    }

    private static boolean leads(ApplicationContext context) {
        return leads(context, () -> {});
    }

    private static String echo(Conclave client, String body) {
        long id = client.queue("echo")
                .enqueue(NewJob.of(body).retain(Duration.ofHours(1)))
                .id();
        return client.queue("echo").await(id, Duration.ofMinutes(1)).resultText();
    }

    @Test
    void leaderResignsAfterItsBlocks(Sandbox sandbox) {
        try (var first = service(sandbox).run()) {
            assertTrue(leads(first), "the first call of a sole process");
            try (var second = service(sandbox).run()) {
                leads(first, () -> {
                    new Thread(first::close).start();
                    assertThrows(ConclaveException.class, () -> Term.current().sleep(Duration.ofMinutes(1)));
                    assertTrue(sandbox.client()
                            .election("shop")
                            .tryCampaign(Duration.ofMillis(300))
                            .isEmpty());
                    assertFalse(leads(second));
                });
                eventually(() -> leads(second));
            }
        }
    }

    @Test
    void callWithinATermNeedsNoSchedule(Sandbox sandbox) {
        try (var context = service(sandbox).run()) {
            Service service = context.getBean(Service.class);
            assertTrue(leads(context, () -> {
                Executor inTerm = Term.current().executor(task -> new Thread(task).start());
                assertTrue(CompletableFuture.supplyAsync(service::lead, inTerm)
                        .join()
                        .isPresent());
            }));
            assertFails("use @Locked", service::lead);
        }
    }

    /** Spring does not wait for a scheduled task on a virtual thread. */
    @Test
    void clientOutlastsAnOpenBlock(Sandbox sandbox) {
        var context = service(sandbox).run();
        CompletableFuture<Void> closed = new CompletableFuture<>();
        context.getBean(Service.class).lock("a", () -> {
            closed.completeAsync(
                    () -> {
                        context.close();
                        return null;
                    },
                    task -> new Thread(task).start());
            assertThrows(TimeoutException.class, () -> closed.get(1, TimeUnit.SECONDS));
            Hold.current().check();
        });
        closed.join();
    }

    @Test
    void lifecycleRestarts(Sandbox sandbox) {
        try (var context = service(sandbox).run()) {
            assertTrue(sandbox.client().schedule("spring/nightly").runNow() > 0);
            eventually(() -> leads(context));
            context.stop();
            assertFalse(leads(context));
            assertTrue(sandbox.client().election("shop").leader().isEmpty());
            context.start();
            assertTrue(leads(context), "the first call after a restart");
            assertEquals("again", echo(sandbox.client(), "again"));
        }
    }

    @Test
    void startsDuringAnOutage(Sandbox sandbox) throws IOException {
        try (var unused = new java.net.Socket()) {
            unused.bind(new java.net.InetSocketAddress("127.0.0.1", 0));
            try (var context = service(sandbox)
                    .run("--conclave.endpoints=127.0.0.1:" + unused.getLocalPort(), "--conclave.timeout=300ms")) {
                assertFalse(leads(context));
                assertEquals(List.of(), context.getBean(DiscoveryClient.class).getServices());
                assertEquals(
                        "false",
                        context.getEnvironment()
                                .getProperty("spring.cloud.discovery.client.health-indicator.use-services-query"));
            }
        }
    }

    @Test
    void listenerThatIsOffSetsNoSchedule(Sandbox sandbox) {
        service(sandbox).run("--conclave.listeners.enabled=false").close();
        assertTrue(rejects(sandbox.client().schedule("spring/nightly")::pause));
    }

    @Test
    void startsAtALimit(Sandbox sandbox) {
        service(sandbox).run().close();
        Conclave client = sandbox.client();
        client.put("ballast", new byte[1 << 20]);
        setQuota(sandbox, 1024);
        eventually(() -> rejects(() -> client.put("more", "x")));
        client.schedule("spring/nightly")
                .zone(ZoneId.of("Europe/Berlin"))
                .noOverlap()
                .set("0 3 * * *", "nightly", NewJob.of("").header("spring-application", "shop"));
        client.schedule("spring/nightly").delete();
        try (var context = service(sandbox).run()) {
            assertTrue(rejects(client.schedule("spring/nightly")::pause));
            setQuota(sandbox, 0);
            eventually(() -> !rejects(client.schedule("spring/nightly")::pause));
        }
    }

    private static void setQuota(Sandbox sandbox, int bytes) {
        String namespace = sandbox.environment().get("CONCLAVE_NAMESPACE");
        sandbox.client().call("TenantService/SetQuota", "{\"name\":\"" + namespace + "\",\"maxBytes\":" + bytes + "}");
    }

    private static boolean rejects(Runnable call) {
        try {
            call.run();
            return false;
        } catch (ConclaveException e) {
            return true;
        }
    }

    @EnableScheduling
    static class Tasks {
        @Scheduled(initialDelay = 1, fixedDelay = 1, timeUnit = TimeUnit.HOURS)
        @LeaderOnly
        public Optional<String> warm() {
            return Optional.of(Term.current().name());
        }

        @Scheduled(initialDelay = 1, fixedDelay = 1, timeUnit = TimeUnit.HOURS)
        @LeaderOnly
        public Optional<String> send() {
            return Optional.of(Term.current().name());
        }

        @Bean
        static MeterRegistry meters() {
            return new SimpleMeterRegistry();
        }
    }

    @Test
    @ExtendWith(OutputCaptureExtension.class)
    void processLeadsOnlyForMethodsThatItCalls(Sandbox sandbox, CapturedOutput log) {
        String prefix = "shop/" + Tasks.class.getName() + ".";
        Supplier<SpringApplicationBuilder> tasks = () -> Applications.on(sandbox, Applications.Plain.class, Tasks.class)
                .properties("logging.level.io.github.conclavehq.conclave.spring=INFO");
        try (var web = tasks.get().run();
                var worker = tasks.get().run()) {
            assertEquals(Optional.of(prefix + "warm"), scheduled(web.getBean(Tasks.class)::warm));
            assertEquals(Optional.of(prefix + "send"), scheduled(worker.getBean(Tasks.class)::send));
            assertEquals(Optional.empty(), scheduled(web.getBean(Tasks.class)::send));
            MeterRegistry meters = web.getBean(MeterRegistry.class);
            assertEquals(
                    1,
                    meters.get("conclave.leader")
                            .tag("name", prefix + "warm")
                            .gauge()
                            .value());
            assertEquals(
                    0,
                    meters.get("conclave.leader")
                            .tag("name", prefix + "send")
                            .gauge()
                            .value());
            assertTrue(log.getAll().contains("this process leads the election \"" + prefix + "warm"));
        }
        assertTrue(log.getAll().contains("this process no longer leads the election \"" + prefix + "warm"));
    }

    record Tree(Tree parent, List<Tree> children) {}

    static class Downloads {
        @Locked("export")
        public Object export(Object result) {
            return result;
        }
    }

    @Test
    void hiddenLazyResultIsRejected(Sandbox sandbox) {
        try (var context = Applications.on(sandbox, Applications.Plain.class, Downloads.class)
                .run()) {
            Downloads downloads = context.getBean(Downloads.class);
            StreamingResponseBody body = out -> {};
            for (Object lazy : List.of(
                    Mono.empty(),
                    (Supplier<String>) () -> "late",
                    new StartupTest.Report(null, null),
                    ResponseEntity.ok(body),
                    Optional.of(ResponseEntity.ok(Mono.empty())),
                    Optional.of(new CompletableFuture<>()),
                    CompletableFuture.supplyAsync(
                            () -> ResponseEntity.ok(body),
                            CompletableFuture.delayedExecutor(200, TimeUnit.MILLISECONDS)))) {
                assertFails("Downloads.export has run", () -> downloads.export(lazy));
            }
            Object plain = CompletableFuture.completedFuture(ResponseEntity.ok("text"));
            assertSame(plain, downloads.export(plain));
            for (Object eager : List.of(new PageImpl<>(List.of("row")), new Tree(null, List.of()))) {
                assertSame(eager, downloads.export(eager));
            }
        }
    }

    @Test
    void springCloudCanTurnTheRegistrationOff(Sandbox sandbox) {
        for (boolean enabled : new boolean[] {true, false}) {
            try (var context = Applications.on(sandbox, Applications.Plain.class)
                    .run("--spring.cloud.service-registry.auto-registration.enabled=" + enabled)) {
                assertEquals(enabled, context.containsBean("conclaveRegistrar"));
            }
        }
    }

    @Test
    void outageSparesHealthAndOtherDiscoveryClients(Sandbox sandbox) {
        try (var context = Applications.on(sandbox, Applications.Plain.class).run()) {
            DiscoveryClient discovery = context.getBean(DiscoveryClient.class);
            ReactiveDiscoveryClient reactive = context.getBean(ReactiveDiscoveryClient.class);
            try (var instance =
                    sandbox.client().registry().instance("mail", "10.0.0.7:25").register()) {
                assertEquals(25, discovery.getInstances("mail").get(0).getPort());
                assertEquals(25, reactive.getInstances("mail").blockFirst().getPort());
            }
            context.getBean(Conclave.class).close();
            discovery.probe();
            reactive.reactiveProbe().block();
            assertEquals(
                    List.of(Integer.MAX_VALUE, Integer.MAX_VALUE), List.of(discovery.getOrder(), reactive.getOrder()));
        }
    }

    @Test
    void nameNeedsAStableText(Sandbox sandbox) {
        try (var context = service(sandbox).run()) {
            Service service = context.getBean(Service.class);
            UUID key = UUID.randomUUID();
            service.lock(key, () -> assertEquals("m/" + key, Hold.current().name()));
            for (Object arbitrary :
                    new Object[] {new Object(), new Thread("Spring would convert it, for its constructor")}) {
                assertFails("which is an object", () -> service.lock(arbitrary, () -> {}));
            }
        }
    }

    @Test
    @SuppressWarnings("deprecation") // Boot 3 has no other constructor of the handler
    void observationsHaveMetersAndPassTheTrace(Sandbox sandbox) {
        MeterRegistry meters = new SimpleMeterRegistry();
        ObservationRegistry registry = ObservationRegistry.create();
        BlockingQueue<String> traces = new LinkedBlockingQueue<>();
        registry.observationConfig()
                .observationHandler(new DefaultMeterObservationHandler(meters))
                .observationHandler(new ObservationHandler<>() {
                    @Override
                    public boolean supportsContext(Observation.Context context) {
                        return true;
                    }

                    @Override
                    public void onStart(Observation.Context context) {
                        if (context instanceof SenderContext<?> sender) {
                            send(sender);
                        } else if (context instanceof ReceiverContext<?> receiver) {
                            receive(receiver);
                        }
                    }

                    private <C> void send(SenderContext<C> context) {
                        context.getSetter().set(context.getCarrier(), "trace", "42");
                    }

                    private <C> void receive(ReceiverContext<C> context) {
                        traces.add(context.getGetter().get(context.getCarrier(), "trace"));
                    }
                });
        try (var context = service(sandbox)
                .initializers(each -> each.getBeanFactory().registerSingleton("observations", registry))
                .run()) {
            assertEquals("job 42", echo(context.getBean(Conclave.class), "job "));
            assertEquals("42", traces.peek());
            assertThrows(
                    LostException.class, () -> context.getBean(Service.class).lock("a", () -> {
                        sandbox.breakLock("m/a");
                        Hold.current().verify();
                    }));
            assertEquals(
                    1,
                    meters.get("conclave.block.lost")
                            .tag("name", "m/#{#key}")
                            .counter()
                            .count());
            assertEquals(
                    1,
                    meters.get("conclave.lock.wait")
                            .tag("granted", "true")
                            .timer()
                            .count());
            assertEquals(
                    1,
                    meters.get("conclave.block").tag("outcome", "lost").timer().count());
            eventually(() -> meters.find("conclave.job")
                            .tags("queue", "echo", "outcome", "done")
                            .timer()
                    != null);
            assertEquals(
                    1, meters.get("conclave.job").tag("queue", "echo").timer().count());
        }
    }
}
