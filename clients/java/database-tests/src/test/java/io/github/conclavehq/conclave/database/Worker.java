package io.github.conclavehq.conclave.database;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.io.JsonStringEncoder;
import com.zaxxer.hikari.HikariDataSource;
import io.github.conclavehq.conclave.Block;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.Mutex;
import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.Partitions;
import io.github.conclavehq.conclave.Tenure;
import io.github.conclavehq.conclave.sql.Fence;
import io.github.conclavehq.conclave.sql.FenceOriginException;
import io.github.conclavehq.conclave.sql.Outbox;
import io.github.conclavehq.conclave.sql.StaleFenceException;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;

/**
 * The Java worker of test/clients/database, whose doc.go has the protocol. It stays in the block of its latest hold,
 * even after that has ended, so that only the fence can reject a transaction.
 */
public final class Worker {
    private static final int OVERLAPPING = 3;
    private static final JsonFactory JSON = new JsonFactory();

    private final BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    private final PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
    private Conclave client;
    private Fence fence;
    private String url;
    /** One of these is set. */
    private HikariDataSource pool;

    private Connection single;
    private Tenure hold;
    private Block block;
    private volatile boolean fencing;
    private Statement last;

    private interface Work {
        void run(Connection connection) throws Exception;
    }

    public static void main(String[] args) throws Exception {
        new Worker().serve(null);
    }

    private Map<String, String> receive() throws IOException {
        String line = in.readLine();
        if (line == null) {
            System.exit(0);
        }
        Map<String, String> request = new HashMap<>();
        try (JsonParser fields = JSON.createParser(line)) {
            fields.nextToken();
            for (String name = fields.nextFieldName(); name != null; name = fields.nextFieldName()) {
                fields.nextToken();
                request.put(name, fields.getText());
            }
        }
        return request;
    }

    private void respond(String field, String text, String kind) {
        String escaped = new String(JsonStringEncoder.getInstance().quoteAsString(text));
        out.println("{\"" + field + "\":\"" + escaped + "\",\"kind\":\"" + kind + "\"}");
    }

    private void respond(String value) {
        respond("value", value, "");
    }

    /** Handles requests until one ends the transaction, if there is one. */
    private void serve(Connection transaction) throws Exception {
        for (var request = receive(); !request.get("op").equals("commit"); request = receive()) {
            if (request.get("op").equals("rollback")) {
                throw new SQLException("rolled back");
            }
            try {
                respond(handle(request, transaction));
            } catch (Exception e) {
                if (request.get("escape").equals("true")) {
                    throw e;
                }
                String kind =
                        e instanceof StaleFenceException ? "stale" : e instanceof FenceOriginException ? "origin" : "";
                respond("error", e + ", caused by " + e.getCause(), kind);
            }
        }
    }

    private String handle(Map<String, String> request, Connection transaction) throws Exception {
        String[] value = {""};
        switch (request.get("op")) {
            case "open" -> open(request);
            case "lock" -> value[0] = lock(request);
            case "unlock" -> hold.release();
            case "await loss" -> {
                CountDownLatch lost = new CountDownLatch(1);
                hold.onSignal(reason -> lost.countDown());
                lost.await();
            }
            case "begin" -> begin(request.get("unfenced").equals("false"), transaction);
            case "sql" -> use(transaction, connection -> value[0] = run(connection, request.get("text")));
            case "enqueue" -> use(transaction, connection -> enqueue(connection, request));
            case "late" -> value[0] = Databases.value(last, request.get("text"));
            case "overlap" -> overlap();
            case "race" -> race(request);
            default -> throw new IllegalArgumentException("unknown request " + request);
        }
        return value[0];
    }

    private void open(Map<String, String> request) throws Exception {
        for (AutoCloseable previous : new AutoCloseable[] {block, client, single, pool}) {
            if (previous != null) {
                previous.close();
            }
        }
        client = Conclave.builder().namespace(request.get("namespace")).build();
        long idle = Long.parseLong(request.get("idle"));
        fence = Fence.create().only(tenure -> fencing);
        fence = idle == 0 ? fence : fence.idleTimeout(Duration.ofMillis(idle));
        String style = request.get("style");
        url = Databases.url(style.split(" ")[0], request.get("port"), request.get("database"));
        pool = style.endsWith(" pool") ? Databases.pool(url, OVERLAPPING) : null;
        single = pool == null ? connect() : null;
    }

    private Connection connect() throws SQLException {
        return pool != null
                ? fence.dataSource(pool).getConnection()
                : fence.connection(DriverManager.getConnection(url));
    }

    /** Returns a partition, whose call lasts until its signal. */
    private static Tenure own(Partitions group) {
        CompletableFuture<Tenure> owned = new CompletableFuture<>();
        group.startEach(partition -> {
            owned.complete(partition);
            partition.sleep(Duration.ofDays(1));
        });
        return owned.join();
    }

    private String lock(Map<String, String> request) {
        if (block != null) {
            block.close();
        }
        String name = request.get("name");
        Duration ttl = Duration.ofMillis(Long.parseLong(request.get("ttl")));
        Mutex mutex = client.mutex(name).ttl(ttl);
        hold = switch (request.get("kind")) {
            case "election" -> client.election(name).ttl(ttl).campaign();
            case "partition" -> own(client.partitions(name, 1).ttl(ttl));
            case "semaphore" -> client.semaphore(name, 2).acquire();
            case "shared" -> mutex.shared().acquire();
            default -> mutex.acquire();
        };
        hold.detach(); // the next request for a lock leaves it open
        block = hold.enter();
        return Long.toString(hold.token());
    }

    private void use(Connection transaction, Work work) throws Exception {
        if (transaction != null || single != null) {
            work.run(transaction != null ? transaction : single);
            return;
        }
        try (Connection pooled = connect()) {
            work.run(pooled);
        }
    }

    private static String run(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return Databases.value(statement, sql);
        }
    }

    /** Runs a transaction as a framework would. Its first statement makes the fence check the token. */
    private static void transact(Connection connection, Work work) throws Exception {
        connection.setAutoCommit(false);
        try (AutoCloseable restore = () -> connection.setAutoCommit(true)) {
            try {
                run(connection, "SELECT 1");
                work.run(connection);
                connection.commit();
            } catch (Exception e) {
                try (AutoCloseable rollback = connection::rollback) {
                    throw e;
                }
            }
        }
    }

    private void begin(boolean fenced, Connection outer) throws Exception {
        fencing = fenced;
        try (AutoCloseable end = () -> fencing = false) {
            if (outer != null) {
                run(outer, "SELECT 1");
                return;
            }
            use(
                    null,
                    connection -> transact(connection, transaction -> {
                        last = transaction.createStatement();
                        respond("");
                        serve(transaction);
                    }));
        }
    }

    private static void enqueue(Connection connection, Map<String, String> request) throws SQLException {
        NewJob job = NewJob.of(HexFormat.of().parseHex(request.get("text")))
                .priority(5)
                .group("group")
                .maxAttempts(3)
                .delay(Duration.ofHours(1))
                .header("own", request.get("name"));
        new Outbox(() -> Map.of("hook", "hook", "own", "hook", "baggage", "b".repeat(5000)))
                .add(connection, request.get("name"), job);
    }

    private Future<?> start(Callable<?> work) {
        FutureTask<?> task = new FutureTask<>(work);
        hold.executor(runnable -> new Thread(runnable).start()).execute(task);
        return task;
    }

    private void overlap() throws Exception {
        CyclicBarrier begun = new CyclicBarrier(OVERLAPPING);
        List<Future<?>> tasks = new ArrayList<>();
        fencing = true;
        try (AutoCloseable end = () -> fencing = false) {
            for (int i = 0; i < OVERLAPPING; i++) {
                tasks.add(start(() -> {
                    try (Connection own = connect()) {
                        transact(own, transaction -> begun.await());
                    }
                    return null;
                }));
            }
            for (Future<?> task : tasks) {
                task.get();
            }
        }
    }

    /** end_test.go describes this. Only one thread can use a fenced transaction, so the other one's writes fail. */
    private void race(Map<String, String> request) throws Exception {
        boolean fail = request.get("kind").equals("fail");
        String write = request.get("text");
        fencing = true;
        try (AutoCloseable end = () -> fencing = false) {
            use(null, connection -> {
                try (AutoCloseable late =
                        () -> start(() -> writeTwice(connection, write)).get()) {
                    transact(connection, transaction -> {
                        respond(fail ? "sequential" : "");
                        receive();
                        if (fail) {
                            start(() -> writeTwice(transaction, write)).get();
                            respond("");
                            throw new SQLException("rolled back");
                        }
                        writeTwice(transaction, write);
                    });
                }
            });
        }
    }

    private static Void writeTwice(Connection connection, String sql) {
        for (int i = 0; i < 2; i++) {
            try {
                run(connection, sql);
            } catch (SQLException e) {
                System.err.println("ignored: " + e);
            }
        }
        return null;
    }
}
