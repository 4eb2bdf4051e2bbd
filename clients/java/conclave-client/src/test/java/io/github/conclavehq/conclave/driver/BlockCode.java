package io.github.conclavehq.conclave.driver;

import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Grant;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;

/** The application's code for the request block, in each form. */
final class BlockCode {
    private static final long BEAT_NANOS = 20_000_000;

    private final Conclave client;
    private final Operation op;
    private final Executor pool;
    private final boolean interrupts;
    private final String form;

    BlockCode(Conclave client, Operation op, Executor pool, boolean interrupts) {
        this.client = client;
        this.op = op;
        this.pool = pool;
        this.interrupts = interrupts;
        form = op.text("form");
    }

    Object call(Grant grant) throws Exception {
        switch (form) {
            case "lazy":
                return Stream.of(grant).peek(this::runUnchecked);
            case "wrapped":
                return CompletableFuture.runAsync(() -> runUnchecked(grant), pool);
            case "elsewhere":
                FutureTask<Object> task = new FutureTask<>(() -> run(grant));
                // An interrupt ends the wait below, so only the grant's executor keeps the task in the block.
                (interrupts ? grant.executor(pool) : pool).execute(task);
                try {
                    return task.get();
                } catch (ExecutionException e) {
                    throw (Exception) e.getCause();
                }
            case "waiting", "late":
                return waiting(grant);
            default:
                return run(grant);
        }
    }

    private Object waiting(Grant grant) {
        try {
            client.mutex("middle").ttl(op.time("ttl_ms")).run(middle -> {
                op.emit("enter");
                if (form.equals("late")) {
                    CompletableFuture<ConclaveException> signal = new CompletableFuture<>();
                    grant.onSignal(signal::complete);
                    signal.join();
                }
                await("inner");
            });
            return "";
        } finally {
            op.emit("exit");
        }
    }

    private void await(String name) {
        switch (op.text("value")) {
            case "lock" -> client.mutex(name).ttl(op.time("ttl_ms")).acquire().close();
            case "semaphore" -> client.semaphore(name, 2).acquire();
            case "term" -> client.election(name).campaign();
            case "rate" -> client.rateLimit(name, 1, Duration.ofHours(1)).take(1);
            case "job" -> client.queue(name).await(name, Duration.ofHours(1));
            default -> throw new IllegalArgumentException("unknown wait " + op.text("value"));
        }
        op.emit(name);
    }

    private void runUnchecked(Grant grant) {
        try {
            run(grant);
        } catch (InterruptedException e) {
            throw new CompletionException(e);
        }
    }

    private Object run(Grant grant) throws InterruptedException {
        Operation.Waiting waiting = new Operation.Waiting(grant, new CompletableFuture<>());
        op.blocks.add(waiting);
        if (form.equals("busy")) {
            fillCommonPool();
        }
        op.emit("enter");
        for (long beat = System.nanoTime(); form.equals("blocking"); Thread.onSpinWait()) {
            if (System.nanoTime() - beat > BEAT_NANOS) {
                beat = System.nanoTime();
                op.emit("beat");
            }
        }
        try {
            // A wrapped block's code has no block of its own, so it gets no interrupt.
            String failure = interrupts && !form.equals("wrapped") ? awaitInterrupt(waiting) : Driver.await(waiting);
            op.emit("exit");
            if (!failure.isEmpty()) {
                throw new Declined(failure);
            }
        } catch (ConclaveException | InterruptedException signal) {
            cleanUp();
            if (!form.equals("swallowing")) {
                throw signal;
            }
        }
        return "";
    }

    private static String awaitInterrupt(Operation.Waiting waiting) throws InterruptedException {
        try {
            return waiting.finished().get();
        } catch (ExecutionException e) {
            throw new IllegalStateException(e);
        }
    }

    private void cleanUp() {
        op.emit("signaled");
        while (form.equals("never")) {
            Thread.interrupted();
            LockSupport.parkNanos(BEAT_NANOS);
            if (System.getenv("DRIVER_EXIT_ON_LOSS") != null) {
                op.emit("beat");
            }
        }
        try {
            Thread.sleep(interrupts && form.equals("swallowing") ? Long.MAX_VALUE : op.number("linger_ms"));
        } catch (InterruptedException again) {
            // A second signal ends the cleanup.
        }
        op.emit("exit");
    }

    private void fillCommonPool() {
        for (int i = 0; i < 2 * ForkJoinPool.getCommonPoolParallelism() + 8; i++) {
            ForkJoinPool.commonPool().submit(() -> Files.readAllBytes(Path.of(op.text("value"))));
        }
    }
}
