package io.github.conclavehq.conclave.boot;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.junit.ConclaveTest;
import io.github.conclavehq.conclave.junit.Sandbox;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;

@ConclaveTest
@SpringBootTest(
        classes = {Applications.Plain.class, LifecycleTest.Service.class},
        webEnvironment = SpringBootTest.WebEnvironment.NONE,
        properties = {"spring.application.name=shop", "conclave.endpoints=127.0.0.1:1", "logging.level.root=WARN"})
final class SandboxTest {
    @Autowired
    Sandbox sandbox;

    @Autowired
    LifecycleTest.Service service;

    @Test
    void contextUsesItsSandbox() {
        service.lock(
                "a", () -> assertTrue(sandbox.client().mutex("m/a").tryAcquire().isEmpty()));
    }
}
