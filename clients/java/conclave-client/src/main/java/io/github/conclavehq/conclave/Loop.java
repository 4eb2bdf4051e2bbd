package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Work that the client continues in the background, also across outages, until it is stopped or fails. */
public abstract sealed class Loop implements AutoCloseable permits Candidacy, Membership, Worker, Registration {
    final Leases leases;
    final Rpc rpc;
    /** Aborts when the application stops the loop or closes the client. */
    final Signal stop;

    final CompletableFuture<@Nullable Void> ended = new CompletableFuture<>();
    private final String name;

    Loop(Leases leases, String name) {
        this.leases = leases;
        this.name = name;
        rpc = leases.rpc;
        rpc.closing.check();
        stop = new Signal(rpc.closing);
    }

    /** Runs the loop, and returns why it has failed, or null. */
    abstract @Nullable Throwable run();

    /** Runs the loop on a thread of its own, which keeps the JVM alive and inherits no context. */
    final void launch() {
        Thread thread = new Thread(null, this::runToEnd, "conclave " + name, 0, false);
        thread.setDaemon(false);
        leases.loops.add(ended);
        thread.start();
    }

    /** Is for a loop without a thread, whose {@link #run} only cleans up. */
    final void launchWhenStopped(Executor executor) {
        leases.loops.add(ended);
        stop.listen(reason -> executor.execute(this::runToEnd));
    }

    private void runToEnd() {
        Throwable failure;
        try (stop) {
            failure = run();
        } catch (RuntimeException | Error e) {
            failure = e;
        }
        stop();
        if (failure == null) {
            ended.complete(null);
        } else {
            rpc.log.error(name + " has failed: " + Errors.describe(failure), failure);
            rpc.log.flush(); // this thread may be the last of the process
            ended.completeExceptionally(failure);
        }
        leases.loops.remove(ended);
    }

    /** Begins to stop the loop, and returns at once. */
    public final void stop() {
        stop.abort(Errors.of(Reason.STOPPED, name + " is stopping"));
    }

    /** Returns a stage that completes when the loop has ended, exceptionally if it has failed. */
    public final CompletionStage<@Nullable Void> whenEnded() {
        return ended.thenApplyAsync(Function.identity(), rpc.threads::run).minimalCompletionStage();
    }

    /** Waits until the loop has ended, and throws its failure. A checked one is in a {@link CompletionException}. */
    public final void join() throws InterruptedException {
        try {
            ended.get();
        } catch (ExecutionException e) {
            if (e.getCause() instanceof Error error) {
                throw error;
            }
            throw e.getCause() instanceof RuntimeException failure ? failure : new CompletionException(e.getCause());
        }
    }

    /** Stops the loop, and waits until it has ended, unless the caller is one of its blocks. */
    @Override
    public final void close() {
        stop();
        if (Block.grants().stream().noneMatch(grant -> grant.loop == this)) {
            Threads.join(ended, Time.FOREVER);
        }
    }

    @Override
    public final String toString() {
        return name;
    }
}
