package io.github.conclavehq.conclave.junit;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.UncheckedIOException;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** Runs {@code conclave server --dev} until it is closed, or until this process ends. */
public final class TestServer implements AutoCloseable {
    private static @Nullable TestServer shared;

    final String binary;
    private final Process process;
    private final BufferedReader responses;
    private final PrintWriter commands;
    private final String endpoint;

    TestServer(String binary) {
        this.binary = binary;
        try {
            process = new ProcessBuilder(binary, "server", "--dev", "--dev-control")
                    .redirectError(ProcessBuilder.Redirect.INHERIT)
                    .start();
        } catch (IOException e) {
            throw new UncheckedIOException("cannot run " + binary + "; add it to PATH, or set CONCLAVE_TEST_BINARY", e);
        }
        responses = process.inputReader();
        commands = new PrintWriter(process.outputWriter(), true);
        endpoint = response().replaceFirst("endpoint: +", "");
        response(); // the URL of the console
        Confinement.serverStarted(endpoint);
    }

    /** Starts the binary in CONCLAVE_TEST_BINARY, or else {@code conclave} from PATH. */
    public static TestServer start() {
        String binary = System.getenv().getOrDefault("CONCLAVE_TEST_BINARY", "");
        return new TestServer(binary.isEmpty() ? "conclave" : binary);
    }

    /** Returns the server of all tests in this JVM, and starts it if it is not running. */
    public static synchronized TestServer shared() {
        if (shared == null || !shared.process.isAlive()) {
            shared = start();
        }
        return shared;
    }

    /** Returns its URL. */
    public String endpoint() {
        return endpoint;
    }

    /** Creates a namespace. The caller must close the result. */
    public Sandbox sandbox() {
        return new Sandbox(this);
    }

    /** Moves its clock by up to 366 days: delayed jobs become ready, schedules run, and shorter sessions expire. */
    public synchronized void skip(Duration time) {
        commands.println("skip " + time.toMillis() + "ms"); // if this fails, so does the response
        String response = response();
        if (!response.equals("ok")) {
            throw new IllegalArgumentException(response);
        }
    }

    private String response() {
        return responses.lines().findFirst().orElseThrow(() -> new IllegalStateException(binary + " has exited"));
    }

    /** Stops the server, which deletes its data. */
    @Override
    public void close() {
        commands.close();
        process.onExit().join();
    }
}
