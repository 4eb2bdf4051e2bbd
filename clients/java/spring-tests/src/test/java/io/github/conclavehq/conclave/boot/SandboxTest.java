package io.github.conclavehq.conclave.boot;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.Hold;
import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.spring.Locked;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Bean;

@ConclaveTest
@SpringBootTest(
        classes = {Applications.Plain.class, LifecycleTest.Service.class, SandboxTest.OwnClient.class},
        webEnvironment = SpringBootTest.WebEnvironment.NONE,
        properties = {
            "spring.application.name=shop",
            "conclave.endpoints=127.0.0.1:1",
            "conclave.ttl=7s",
            "logging.level.root=WARN"
        })
final class SandboxTest {
    static class OwnClient {
        @Bean
        Conclave production() {
            return Conclave.builder().endpoints("127.0.0.1:1").build();
        }
    }

    static class Replaced {
        @Locked("a")
        public void run() {}
    }

    /** Like a mock, it gets no proxy. */
    @org.springframework.test.context.bean.override.convention.TestBean(methodName = "replacement")
    Replaced replaced;

    static Replaced replacement() {
        return new Replaced();
    }

    @Autowired
    Sandbox sandbox;

    @Autowired
    Conclave client;

    @Autowired
    LifecycleTest.Service service;

    @Test
    void contextUsesItsSandbox() {
        service.lock(
                "a", () -> assertTrue(sandbox.client().mutex("m/a").tryAcquire().isEmpty()));
    }

    @Test
    void testMayCallAScheduledMethodOfTheLeader() {
        assertTrue(service.lead().isPresent());
    }

    @Test
    void clientIsPrimaryAndHasTheApplicationsSettings() {
        client.put("key", "value");
        assertTrue(sandbox.client().get("key").isPresent());
        service.lock(
                "b", () -> assertEquals(Duration.ofSeconds(7), Hold.current().ttl()));
    }
}
