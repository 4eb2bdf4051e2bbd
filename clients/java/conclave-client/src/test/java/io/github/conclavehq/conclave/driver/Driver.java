package io.github.conclavehq.conclave.driver;

import io.github.conclavehq.conclave.Balancer;
import io.github.conclavehq.conclave.Barrier;
import io.github.conclavehq.conclave.Bury;
import io.github.conclavehq.conclave.ClientBuilder;
import io.github.conclavehq.conclave.ClientObserver;
import io.github.conclavehq.conclave.Compare;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Election;
import io.github.conclavehq.conclave.Enqueued;
import io.github.conclavehq.conclave.Grant;
import io.github.conclavehq.conclave.Guard;
import io.github.conclavehq.conclave.HealthCheck;
import io.github.conclavehq.conclave.Hold;
import io.github.conclavehq.conclave.Instance;
import io.github.conclavehq.conclave.Job;
import io.github.conclavehq.conclave.JobEnd;
import io.github.conclavehq.conclave.KeyState;
import io.github.conclavehq.conclave.KeyValue;
import io.github.conclavehq.conclave.Leader;
import io.github.conclavehq.conclave.Loop;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.Mutex;
import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.Op;
import io.github.conclavehq.conclave.Partitions;
import io.github.conclavehq.conclave.Postpone;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.RegistrationBuilder;
import io.github.conclavehq.conclave.Session;
import io.github.conclavehq.conclave.Span;
import io.github.conclavehq.conclave.Tenure;
import io.github.conclavehq.conclave.Term;
import io.github.conclavehq.conclave.View;
import io.github.conclavehq.conclave.Watch;
import io.github.conclavehq.conclave.WatchEvent;
import io.github.conclavehq.conclave.WorkerBuilder;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The driver of test/clients/conformance, whose README describes the requests. It uses only the public API. */
public final class Driver {
    private static final Duration FOREVER = Duration.ofDays(1000);

    private final Map<Long, Operation> operations = new ConcurrentHashMap<>();
    private final ThreadLocal<Map<String, String>> trace = ThreadLocal.withInitial(Map::of);
    private final CompletableFuture<Void> terminated = new CompletableFuture<>();
    private final ThreadFactory threads = Boolean.getBoolean("driver.virtual") ? virtualThreads() : Thread::new;
    private final boolean interrupts = Boolean.getBoolean("driver.interrupts");
    private final Executor pool = task -> threads.newThread(task).start();
    private final DriverLog log;
    private final Conclave client;

    private Driver(Function<String, @Nullable String> variables) throws ReflectiveOperationException {
        String grace = variables.apply("DRIVER_RELEASE_ON_DISCONNECT_MS");
        log = new DriverLog(grace != null);
        ClientBuilder builder = Conclave.builder()
                .logger(log)
                .jobHeaders(trace::get)
                .interruptOnLoss(interrupts)
                .exitOnLoss(System.getenv("DRIVER_EXIT_ON_LOSS") != null);
        String namespace = variables.apply("CONCLAVE_NAMESPACE");
        if (!Objects.equals(namespace, System.getenv("CONCLAVE_NAMESPACE"))) { // a later case in this process
            builder.namespace(namespace)
                    .endpoints(variables.apply("CONCLAVE_ENDPOINTS").split(","));
        }
        if (grace != null) {
            builder.releaseOnDisconnect(Duration.ofMillis(Long.parseLong(grace)));
        }
        if (System.getenv("DRIVER_OBSERVE") != null) {
            builder.observer(Driver::observe);
        } else if (System.getenv("DRIVER_SPANS") != null) {
            builder.observer(Spans.observer());
        }
        client = builder.build();
        onSigterm(() -> terminated.complete(null));
    }

    public static void main(String[] args) throws Exception {
        Driver current = new Driver(System::getenv);
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            Operation op = new Operation(line);
            if (op.text("op").equals("open")) {
                current = new Driver(name -> op.has(name) ? op.text(name) : null);
                continue;
            }
            Driver driver = current;
            driver.operations.put(op.number("id"), op);
            driver.pool.execute(() -> driver.serve(op));
        }
        System.exit(0);
    }

    private static ClientObserver.Observation observe(ClientObserver.Operation operation) {
        String name = operation.name().isEmpty() ? "-" : operation.name();
        return (outcome, error) ->
                Operation.write(0, "observed", "message", operation.type() + " " + name + " " + outcome);
    }

    private static ThreadFactory virtualThreads() throws ReflectiveOperationException {
        Object builder = Thread.class.getMethod("ofVirtual").invoke(null);
        return (ThreadFactory)
                Class.forName("java.lang.Thread$Builder").getMethod("factory").invoke(builder);
    }

    /** A shutdown hook would end the driver. The compiler warns about any direct use of this class. */
    private static void onSigterm(Runnable action) throws ReflectiveOperationException {
        Class<?> signal = Class.forName("sun.misc.Signal");
        Class<?> handler = Class.forName("sun.misc.SignalHandler");
        Object proxy = java.lang.reflect.Proxy.newProxyInstance(
                Driver.class.getClassLoader(), new Class<?>[] {handler}, (self, method, arguments) -> {
                    action.run();
                    return null;
                });
        signal.getMethod("handle", signal, handler)
                .invoke(null, signal.getConstructor(String.class).newInstance("TERM"), proxy);
    }

    private void serve(Operation op) {
        try {
            run(op);
            op.respond();
        } catch (Exception | Error e) {
            op.fail(e);
        }
    }

    private void run(Operation op) throws Exception {
        String name = op.text("name");
        Conclave timed = op.option(client, "timeout_ms", Conclave::withTimeout);
        switch (op.text("op")) {
            case "put" -> {
                Guard[] guards =
                        op.has("guard") ? new Guard[] {hold(op, "guard").guard()} : new Guard[0];
                op.respond("revision", client.put(op.text("key"), op.text("value"), guards));
            }
            case "add" -> timed.counter(name).add(1);
            case "enqueue" -> enqueue(op);
            case "session" -> {
                Session session = client.openSession(op.time("ttl_ms"));
                op.subject.complete(session);
                session.onLoss(op::emitLoss);
            }
            case "lock" -> lock(op);
            case "enter" -> {
                Hold hold = mutex(op).acquire();
                op.subject.complete(hold);
                op.respond("token", hold.token());
            }
            case "check" -> {
                if (earlier(op, "of").subject.join() instanceof View<?> view) {
                    op.respond(
                            "held", view.isCurrent(), "rejected", view.error().isPresent());
                } else {
                    op.respond("held", passes(hold(op, "of")));
                }
            }
            case "stall" -> stall(op);
            case "extend" -> {
                Tenure tenure = (Tenure) earlier(op, "of").subject.join();
                if (op.has("timeout_ms")) {
                    tenure.extend(op.time("timeout_ms"));
                } else {
                    tenure.extend();
                }
            }
            case "campaign" -> {
                Term term = election(op).campaign();
                op.subject.complete(term);
                term.onSignal(op::emitLoss);
                op.respond("token", term.token());
            }
            case "skip" -> op.respond("held", hold(op, "of").remaining().compareTo(op.time("skip_ms")) > 0);
            case "commit" ->
                timed.txn()
                        .when(Compare.missing(op.text("key")))
                        .then(Op.put(op.text("key"), "v"), Op.release(hold(op, "of")))
                        .commit();
            case "block_log" -> log.blocked = true;
            case "release" -> release(earlier(op, "of"));
            case "cancel" -> earlier(op, "of").canceled.complete(null);
            case "lead" -> until(op.canceled, election(op).start(term -> lead(op, term)));
            case "work" -> {
                op.subject.complete(client);
                until(op.canceled, worker(op, "claim_ms").startCalling(job -> handle(op, job)));
            }
            case "finish" -> finish(op);
            case "progress" -> job(op).progress(op.text("value"));
            case "step" ->
                client.txn()
                        .then(Op.ack(job(op)), Op.enqueue(name, NewJob.of("next")))
                        .commit();
            case "follow" -> follow(op);
            case "register" -> register(op);
            case "request" -> request(op);
            case "watch" -> watch(op);
            case "view" -> view(op);
            case "observe" ->
                forward(
                        op,
                        client.election(name).observe(),
                        leader -> op.emit(
                                "leader", "token", leader.map(Leader::token).orElse(0L)));
            case "discover" ->
                forward(
                        op,
                        client.registry().watch(name),
                        all -> op.emit(
                                "instances",
                                "ids",
                                all.stream().map(Instance::id).toList()));
            case "each", "share", "owners", "locate" -> new PartitionRequests(client, op).serve();
            case "resume" -> earlier(op, "of").subject.complete("");
            case "block" -> block(op);
            case "close" -> client.close();
            case "reset" -> reset();
            default -> throw new IllegalArgumentException("unknown request " + op.text("op"));
        }
    }

    /** Ends all requests and the client, so that the process can serve another case. */
    private void reset() {
        log.muted = true;
        terminated.complete(null);
        for (Operation op : operations.values()) {
            op.blocks.forEach(waiting -> waiting.finished().complete(""));
            op.jobs.values().forEach(waiting -> waiting.finished().complete(""));
            op.canceled.complete(null);
        }
        client.close();
    }

    private Operation earlier(Operation op, String field) {
        return operations.get(op.number(field));
    }

    private Hold hold(Operation op, String field) {
        return (Hold) earlier(op, field).subject.join();
    }

    private Job job(Operation op) {
        return (Job) earlier(op, "of").jobs.get(op.number("job")).grant();
    }

    private static boolean passes(Grant grant) {
        try {
            grant.check();
            return true;
        } catch (ConclaveException e) {
            return false;
        }
    }

    /** Waits for the request finish, and returns its text. It throws the grant's signal. */
    static String await(Operation.Waiting waiting) {
        CompletableFuture<Object> signaled = new CompletableFuture<>();
        waiting.grant().onSignal(signaled::complete);
        if (CompletableFuture.anyOf(waiting.finished(), signaled).join() instanceof ConclaveException signal) {
            throw signal;
        }
        return waiting.finished().join();
    }

    static void until(CompletableFuture<Void> end, Loop loop) throws InterruptedException {
        end.thenRun(loop::stop);
        loop.join();
    }

    static <T> void forward(Operation op, Watch<T> watch, Consumer<T> emit) {
        op.canceled.thenRun(watch::close);
        for (T change : watch) {
            emit.accept(change);
            if (op.has("linger_ms")) {
                op.canceled
                        .copy()
                        .completeOnTimeout(null, op.number("linger_ms"), TimeUnit.MILLISECONDS)
                        .join();
            }
        }
    }

    private void watch(Operation op) throws InterruptedException {
        Watch<WatchEvent> watch = client.watch(Span.prefix(op.text("key")), op.number("revision"));
        if (op.has("value")) {
            client.put(op.text("key") + op.text("value"), op.text("value"));
        }
        if (op.has("delay_ms")) {
            op.emit("standing");
            Thread.sleep(op.number("delay_ms"));
        }
        forward(
                op,
                watch,
                change -> op.emit(
                        "change",
                        "key",
                        change.key(),
                        "value",
                        change.entry().map(KeyValue::text).orElse(""),
                        "revision",
                        change.revision()));
    }

    private void view(Operation op) {
        View<KeyState> view = client.view(op.text("key"), state -> {
            if (op.flag("parse")
                    && state.values().stream().anyMatch(entry -> entry.text().equals("bad"))) {
                throw new Declined("a value is bad");
            }
            if (state.values().stream().anyMatch(entry -> entry.text().equals("slow"))) {
                Thread.sleep(op.number("linger_ms"));
            }
            return state;
        });
        op.subject.complete(view);
        op.canceled.thenRun(view::close);
        for (KeyState state : view) {
            Stream<String> pairs = state.values().stream().map(entry -> entry.key() + "=" + entry.text());
            op.emit("state", "revision", state.revision(), "value", pairs.collect(Collectors.joining(",")));
        }
    }

    private void request(Operation op) throws Exception {
        String[] where = op.text("where").split("=");
        Balancer balancer = client.balancer(op.text("name"))
                .zone(op.text("zone"))
                .where(op.has("where") ? Map.of(where[0], where[1]) : Map.of());
        String host = op.flag("direct") ? balancer.pick().address() : "service";
        HttpRequest.Builder builder = HttpRequest.newBuilder(URI.create("http://" + host + op.text("key")))
                .method(op.text("value"), HttpRequest.BodyPublishers.noBody());
        HttpRequest request =
                op.option(builder, "timeout_ms", HttpRequest.Builder::timeout).build();
        HttpResponse<String> response = op.flag("direct")
                ? Direct.HTTP.send(request, HttpResponse.BodyHandlers.ofString())
                : balancer.send(request, HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) {
            throw new Declined("status " + response.statusCode());
        }
        op.respond("value", response.body());
    }

    /** It is loaded only when it is needed, because that takes long. */
    private static final class Direct {
        static final HttpClient HTTP =
                HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    }

    private Mutex mutex(Operation op) {
        Mutex mutex = op.has("slots")
                ? client.semaphore(op.text("name"), (int) op.number("slots"))
                : client.mutex(op.text("name"));
        mutex = op.text("grant").equals("locks") ? client.locks(op.text("name"), op.text("name") + "-2") : mutex;
        mutex = op.option(mutex, "limit_ms", Mutex::timeLimit);
        mutex = op.flag("shared") ? mutex.shared() : mutex;
        mutex = op.option(op.option(mutex, "ttl_ms", Mutex::ttl), "timeout_ms", Mutex::timeout);
        Operation outermost = op;
        while (outermost.has("inside")) {
            outermost = earlier(outermost, "inside");
        }
        return outermost.has("session")
                ? mutex.session((Session) earlier(outermost, "session").subject.join())
                : mutex;
    }

    private void lock(Operation op) {
        if (!op.has("inside")) {
            keep(op);
            return;
        }
        CompletableFuture<Void> ended = new CompletableFuture<>();
        within(op, () -> {
            try {
                keep(op);
            } catch (RuntimeException e) {
                op.fail(e);
            }
            ended.complete(null);
        });
        ended.join();
    }

    /** Runs a task in the blocks of all locks that enclose a request. */
    private void within(Operation op, Runnable task) {
        if (op.has("inside")) {
            within(
                    earlier(op, "inside"),
                    () -> hold(op, "inside").executor(pool).execute(task));
        } else {
            task.run();
        }
    }

    /** Holds a lock in a block, until the request release. A lost hold stays open, so that its release fails. */
    private void keep(Operation op) {
        Thread caller = Thread.currentThread();
        op.canceled.thenRun(caller::interrupt);
        mutex(op).run(hold -> {
            CompletableFuture<String> over = new CompletableFuture<>();
            op.blocks.add(new Operation.Waiting(hold, over));
            op.subject.complete(hold);
            op.respond("token", hold.token());
            hold.onSignal(why -> {
                if (why instanceof LostException) {
                    op.emitLoss(why);
                } else {
                    over.complete("");
                }
            });
            over.join();
        });
    }

    private void release(Operation of) throws Exception {
        try {
            if (of.subject.join() instanceof Hold hold) {
                hold.release();
            } else {
                ((AutoCloseable) of.subject.join()).close();
            }
        } finally {
            of.blocks.forEach(block -> block.finished().complete(""));
        }
    }

    /** The signal may go to another thread, so the command ends only when the process has stopped. */
    private void stall(Operation op) throws Exception {
        Grant grant = op.has("job") ? job(op) : hold(op, "of");
        passes(grant);
        String stop = "kill -STOP $PPID; until ps -o state= -p $PPID | grep -q T; do sleep 0.01; done";
        Process kill = new ProcessBuilder("sh", "-c", stop).start();
        kill.getInputStream().read();
        op.respond("held", passes(grant));
    }

    private Election election(Operation op) {
        Election election = op.option(client.election(op.text("name")), "limit_ms", Election::timeLimit);
        return op.option(election, "ttl_ms", Election::ttl).value(op.text("value"));
    }

    private static void lead(Operation op, Term term) {
        op.emit("elected", "token", term.token());
        try {
            term.sleep(FOREVER);
        } catch (LostException e) {
            op.emitLoss(e);
        }
    }

    private void enqueue(Operation op) {
        trace.set(op.has("trace") ? Map.of("traceparent", op.text("trace")) : Map.of());
        NewJob job = NewJob.of(op.text("value"));
        job = op.option(op.option(job, "backoff_ms", NewJob::backoff), "max_backoff_ms", NewJob::maxBackoff);
        job = op.has("key") ? job.header("traceparent", op.text("key")) : job;
        Enqueued added = op.flag("txn")
                ? client.txn().then(Op.enqueue(op.text("name"), job)).commit().enqueued(0)
                : client.queue(op.text("name")).enqueue(job);
        op.respond("job", added.id());
    }

    private WorkerBuilder worker(Operation op, String claimField) {
        WorkerBuilder worker = client.queue(op.text("name")).worker().threadFactory(threads);
        op.option(worker, claimField, WorkerBuilder::claimFor);
        op.option(worker, "grace_ms", WorkerBuilder::grace);
        op.option(worker, "ttl_ms", WorkerBuilder::ttl);
        return op.has("concurrency") ? worker.concurrency((int) op.number("concurrency")) : worker;
    }

    private @Nullable Object handle(Operation op, Job job) {
        if (job.text().equals("spawns")) {
            client.queue("next").enqueue("x");
            client.txn().then(Op.enqueue("next", NewJob.of("x"))).commit();
            return null;
        }
        if (job.text().equals("fast")) {
            return null;
        }
        Operation.Waiting waiting = new Operation.Waiting(job, new CompletableFuture<>());
        op.jobs.put(job.id(), waiting);
        op.emit(
                "job",
                "job",
                job.id(),
                "value",
                job.text(),
                "attempt",
                job.attempt(),
                "token",
                job.token(),
                "key",
                job.key(),
                "headers",
                job.headers());
        try {
            String text = await(waiting);
            return switch (text) {
                case "" -> null;
                case "Later" -> new Postpone(Duration.ofHours(1));
                case "Bury" -> new Bury("buried by the test");
                default -> throw new Declined(text);
            };
        } catch (ConclaveException signal) {
            op.emit("lost", "job", job.id(), "error", signal.reason().name(), "message", signal.getMessage());
            throw signal;
        }
    }

    private void finish(Operation op) {
        Operation of = earlier(op, "of");
        List<Operation.Waiting> all = op.has("job") ? List.of(of.jobs.get(op.number("job"))) : List.copyOf(of.blocks);
        all.forEach(waiting -> waiting.finished().complete(op.text("value")));
    }

    private void follow(Operation op) {
        JobEnd end = client.queue(op.text("name")).await(op.text("key"), FOREVER);
        String loss = end.resultLoss()
                .map(reason -> reason == Reason.RESULT_DROPPED ? "dropped" : "expired")
                .orElse("");
        op.respond(
                "job",
                end.id(),
                "outcome",
                end.outcome().name().toLowerCase(Locale.ROOT),
                "loss",
                loss,
                "value",
                op.flag("read") ? end.resultText() : "");
    }

    private void register(Operation op) {
        RegistrationBuilder instance =
                client.registry().instance(op.text("name"), op.text("value")).id(op.text("key"));
        op.option(instance, "ttl_ms", RegistrationBuilder::ttl);
        if (op.has("check")) {
            instance.check(
                    HealthCheck.https(URI.create(op.text("check")), Path.of(op.text("ca"))), op.time("every_ms"));
        }
        op.subject.complete(op.flag("background") ? instance.registerInBackground() : instance.register());
    }

    private void block(Operation op) throws Exception {
        BlockCode code = new BlockCode(client, op, pool, interrupts);
        switch (op.text("grant")) {
            case "lock", "locks", "barrier" -> {
                terminated.thenRunAsync(client::close, pool); // as a shutdown hook does
                Barrier barrier = op.option(client.barrier(op.text("name"), 1), "ttl_ms", Barrier::ttl)
                        .onLoss(Barrier.OnLoss.BREAK);
                Object value = op.text("grant").equals("barrier")
                        ? barrier.call(code::call)
                        : mutex(op).call(code::call);
                if (value instanceof CompletableFuture<?> result) {
                    result.join();
                }
            }
            case "partitions" ->
                until(
                        terminated,
                        op.option(client.partitions(op.text("name"), 1), "ttl_ms", Partitions::ttl)
                                .startCalling(code::call));
            case "term" -> until(terminated, election(op).startCalling(code::call));
            case "job" -> until(terminated, worker(op, "ttl_ms").startCalling(code::call));
            default -> throw new IllegalArgumentException("unknown grant " + op.text("grant"));
        }
    }
}
