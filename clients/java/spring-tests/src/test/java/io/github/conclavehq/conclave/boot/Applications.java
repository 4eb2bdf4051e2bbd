package io.github.conclavehq.conclave.boot;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.junit.Sandbox;
import io.github.conclavehq.conclave.spring.ConclaveAutoConfiguration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.junit.jupiter.api.function.Executable;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.ImportAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.scheduling.config.Task;

/** Starts applications on a sandbox. The property jdbc.url has a database with the tables of the fence and the outbox. */
final class Applications {
    private Applications() {}

    /** The starter alone, which starts quickly. */
    @ImportAutoConfiguration(ConclaveAutoConfiguration.class)
    static class Plain {}

    static SpringApplicationBuilder on(Sandbox sandbox, Class<?>... sources) {
        return new SpringApplicationBuilder(sources)
                .web(WebApplicationType.NONE)
                .registerShutdownHook(false)
                .properties(
                        "spring.application.name=shop",
                        "spring.main.banner-mode=off",
                        "logging.level.root=WARN",
                        "spring.cloud.compatibility-verifier.enabled=false",
                        "conclave.discovery.host=127.0.0.1",
                        "spring.datasource.url=" + System.getProperty("jdbc.url"),
                        "conclave.endpoints=" + sandbox.environment().get("CONCLAVE_ENDPOINTS"),
                        "conclave.namespace=" + sandbox.environment().get("CONCLAVE_NAMESPACE"));
    }

    /** Makes a call on this thread as Spring's scheduler does. */
    static <T> T scheduled(Supplier<T> call) {
        AtomicReference<T> result = new AtomicReference<>();
        new Task(() -> result.set(call.get())).getRunnable().run();
        return result.get();
    }

    static void eventually(BooleanSupplier condition) {
        for (long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(60); !condition.getAsBoolean(); ) {
            assertTrue(end - System.nanoTime() > 0, "the condition has not become true");
            java.util.concurrent.locks.LockSupport.parkNanos(10_000_000);
        }
    }

    /** Requires an exception that has a text in its message, or in that of a cause. */
    static void assertFails(String text, Executable code) {
        Throwable thrown = assertThrows(Throwable.class, code);
        for (Throwable cause = thrown; cause != null; cause = cause.getCause()) {
            if (String.valueOf(cause.getMessage()).contains(text)) {
                return;
            }
        }
        throw new AssertionError("no cause says \"" + text + "\"", thrown);
    }
}
