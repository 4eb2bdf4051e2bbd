package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/** One real node for all tests of the module, from CONCLAVE_TEST_BINARY. It ends with the JVM's pipe to it. */
final class TestNode {
    static final Duration PATIENCE = Duration.ofSeconds(30);

    private static final Process PROCESS;
    static final String URL;

    static {
        String binary = System.getenv().getOrDefault("CONCLAVE_TEST_BINARY", "../../../bin/conclave");
        try {
            PROCESS = new ProcessBuilder(binary, "server", "--dev", "--dev-control")
                    .redirectError(ProcessBuilder.Redirect.DISCARD)
                    .start();
            URL = PROCESS.inputReader().readLine().split("\\s+")[1];
        } catch (IOException e) {
            throw new UncheckedIOException("run make build, or set CONCLAVE_TEST_BINARY", e);
        }
    }

    private TestNode() {}

    static ClientBuilder builder(String namespace) {
        return Conclave.builder().environment(Map.of()).endpoints(URL).namespace(namespace);
    }

    static String newNamespace() {
        String name = "test-" + UUID.randomUUID();
        try (Conclave admin = builder("default").build()) {
            admin.call("NamespaceService/CreateNamespace", "{\"name\":\"" + name + "\"}");
        }
        return name;
    }

    static void until(String what, BooleanSupplier condition) {
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        while (!condition.getAsBoolean()) {
            assertTrue(System.nanoTime() - deadline < 0, "timed out waiting for " + what);
            LockSupport.parkNanos(5_000_000);
        }
    }
}
