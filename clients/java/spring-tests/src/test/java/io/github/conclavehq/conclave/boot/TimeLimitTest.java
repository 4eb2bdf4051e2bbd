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
