package io.github.conclavehq.conclave.junit;

import io.github.conclavehq.conclave.ClientBuilder;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * A new namespace on a {@link TestServer}, with clients. While a test uses it, this JVM's calls to any other cluster fail
 * with {@link Reason#OUTSIDE_SANDBOX}.
 */
public final class Sandbox implements AutoCloseable {
    private final TestServer server;
    /** The SQL fence recognizes a sandbox by this form. */
    private final String namespace = "test-" + UUID.randomUUID();

    private final List<Conclave> clients = new CopyOnWriteArrayList<>();
    private final Conclave admin;

    Sandbox(TestServer server) {
        this.server = server;
        admin = builder().build();
        admin.call("NamespaceService/CreateNamespace", "{\"name\":" + quote(namespace) + "}");
        connect();
        Confinement.sandboxOpened(namespace);
    }

    /** Returns the variables with which another process uses the namespace. */
    public Map<String, String> environment() {
        return Map.of("CONCLAVE_ENDPOINTS", server.endpoint(), "CONCLAVE_NAMESPACE", namespace);
    }

    /** Returns a client of the namespace, which is always the same. */
    public Conclave client() {
        return clients.get(0);
    }

    /** Returns another client, which is closed with the sandbox. */
    public Conclave connect() {
        Conclave another = builder().build();
        clients.add(another);
        return another;
    }

    /** Returns the settings of a client of the namespace. The caller must close that client. */
    public ClientBuilder builder() {
        return Conclave.builder().environment(environment());
    }

    /** Takes a lock from its holders, as an administrator would. */
    public void breakLock(String name) {
        admin.call("MutexService/BreakMutex", "{\"name\":" + quote(name) + ",\"reason\":\"test\",\"now\":true}");
    }

    /** Ends all sessions in the namespace, with their locks, terms, jobs and instances. */
    public void loseSessions() {
        List<Long> ids = new ArrayList<>();
        String after = "{}";
        while (ids.addAll(numbers("leaseId", admin.call("LeaseService/ListLeases", after)))) {
            after = "{\"afterLeaseId\":" + ids.get(ids.size() - 1) + "}";
        }
        for (long id : ids) {
            try {
                admin.call("LeaseService/RevokeLease", "{\"leaseId\":" + id + "}");
            } catch (ConclaveException e) {
                if (e.reason() != Reason.LEASE_NOT_FOUND) { // else it has ended meanwhile
                    throw e;
                }
            }
        }
    }

    /** Moves an outbox's committed rows from a URL like postgres://app@localhost/test, and returns their number. */
    public long drainOutbox(String databaseUrl) throws IOException {
        ProcessBuilder command = new ProcessBuilder(
                server.binary,
                "outbox",
                "relay",
                "--once",
                "--rebind",
                "--keep=0",
                "--name=sandbox",
                "--write-out=json");
        command.environment().keySet().removeIf(name -> name.startsWith("CONCLAVE_"));
        command.environment().putAll(environment());
        command.environment().put("DATABASE_URL", databaseUrl);
        Process relay = command.redirectErrorStream(true).start();
        String output = new String(relay.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (relay.onExit().join().exitValue() != 0) {
            throw new IOException("cannot drain the outbox: " + output.strip());
        }
        List<Long> rows = numbers("rows", output);
        return rows.get(rows.size() - 1);
    }

    /** Calls {@link TestServer#skip}, which affects all namespaces of the server. */
    public void skip(Duration time) {
        server.skip(time);
    }

    /** Closes the clients, and deletes the namespace. */
    @Override
    public void close() {
        try (admin) {
            clients.forEach(Conclave::close);
            admin.call("NamespaceService/DeleteNamespace", "{\"name\":" + quote(namespace) + "}");
        } finally {
            Confinement.sandboxClosed(namespace);
        }
    }

    private static String quote(String text) {
        return text.chars().mapToObj(c -> String.format("\\u%04x", c)).collect(Collectors.joining("", "\"", "\""));
    }

    /** Returns the values of a field in JSON. A string cannot match, because its quotation marks are escaped. */
    private static List<Long> numbers(String field, String json) {
        return Pattern.compile("\"" + field + "\": *\"?(\\d+)")
                .matcher(json)
                .results()
                .map(match -> Long.valueOf(match.group(1)))
                .toList();
    }
}
