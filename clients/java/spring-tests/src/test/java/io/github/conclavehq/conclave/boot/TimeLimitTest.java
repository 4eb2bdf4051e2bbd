package io.github.conclavehq.conclave.boot;

import static io.github.conclavehq.conclave.boot.Applications.scheduled;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.github.conclavehq.conclave.Hold;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.Term;
import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.spring.LeaderOnly;
import io.github.conclavehq.conclave.spring.Locked;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;

@ConclaveTest
class TimeLimitTest {
    private static final Duration HANG = Duration.ofMinutes(1);

    @EnableScheduling
    static class Scheduling {}

    static class Service {
        static volatile Duration work = Duration.ofMillis(500);

        @Locked(value = "m", timeLimit = "200ms")
        public void hang() {
            Hold.current().sleep(HANG);
        }

        @LeaderOnly(value = "e", timeLimit = "4s")
        @Scheduled(initialDelay = 3_000_000, fixedDelay = 3_000_000)
        public Optional<Long> round() {
            Term.current().sleep(work);
            return Optional.of(Term.current().token());
        }
    }

    static class Pair {
        @LeaderOnly(value = "e", timeLimit = "4s")
        @Scheduled(initialDelay = 3_000_000, fixedDelay = 3_000_000)
        public Optional<Long> hang() {
            Term.current().sleep(Duration.ofSeconds(20));
            return Optional.empty();
        }

        @LeaderOnly("e")
        @Scheduled(initialDelay = 3_000_000, fixedDelay = 3_000_000)
        public Optional<Long> round() {
            Term.current().sleep(Duration.ofMillis(100));
            return Optional.of(Term.current().token());
        }
    }

    @Test
    void healthyMethodDoesNotKeepTheTermOfAHungOne(Sandbox sandbox) {
        try (var context = Applications.on(sandbox, Applications.Plain.class, Pair.class, Scheduling.class)
                .run()) {
            Pair pair = context.getBean(Pair.class);
            scheduled(pair::round).orElseThrow();
            var hung = CompletableFuture.runAsync(
                    () -> assertEquals(
                            Reason.TIME_LIMIT,
                            assertThrows(LostException.class, () -> scheduled(pair::hang))
                                    .reason()),
                    task -> new Thread(task).start());
            while (!hung.isDone()) {
                try {
                    scheduled(pair::round);
                } catch (LostException e) {
                    assertEquals(Reason.TIME_LIMIT, e.reason());
                }
            }
            hung.join();
        }
    }

    @Test
    void hungMethodsLoseTheirGrants(Sandbox sandbox) {
        try (var context = Applications.on(sandbox, Applications.Plain.class, Service.class, Scheduling.class)
                .run()) {
            Service service = context.getBean(Service.class);
            assertEquals(
                    Reason.TIME_LIMIT,
                    assertThrows(LostException.class, service::hang).reason());

            long term = scheduled(service::round).orElseThrow();
            for (int i = 0; i < 9; i++) {
                assertEquals(Optional.of(term), scheduled(service::round));
            }
            Service.work = HANG;
            assertEquals(
                    Reason.TIME_LIMIT,
                    assertThrows(LostException.class, () -> scheduled(service::round))
                            .reason());
        }
    }
}
