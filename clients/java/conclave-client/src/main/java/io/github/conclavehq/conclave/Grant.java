package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.session.GrantState;
import io.github.conclavehq.conclave.internal.util.Args;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A hold, a term, a round, a share of partitions or the claim of a job. The client <em>signals</em> its code when it is lost, when its session is
 * closed, and when its worker or election loop stops. That code must then end soon: call {@link #check} between its
 * steps, and wait with {@link #sleep}. A grant is safe for concurrent use.
 */
public abstract sealed class Grant permits Tenure, Job, Round, Share {
    final GrantState state;
    /** The last exception of its executor's tasks. */
    volatile @Nullable Throwable taskFailure;
    /** The worker, candidacy or membership that runs its blocks. */
    volatile @Nullable Loop loop;

    Grant(GrantState state) {
        this.state = state;
    }

    /** Returns the name of the lock, election, barrier, group or queue. Of several locks, it is the first. */
    public final String name() {
        return state.key.name();
    }

    /** Returns the fencing token. Each later grant of the lock, the election or the job has a higher one. */
    public long token() {
        return state.key.token();
    }

    /** Returns the namespace, as {@code default} or {@code name@id}. */
    public final String namespace() {
        return state.lease.namespace.startsWith("default@") ? "default" : state.lease.namespace;
    }

    /** Returns the TTL of the session. */
    public final Duration ttl() {
        return Duration.ofMillis(state.lease.settings.ttlMs());
    }

    /**
     * Returns a guard for writes to Conclave.
     *
     * @throws IllegalStateException for a round, and for a share, which has {@link Share#guard(int)}
     */
    public Guard guard() {
        return new Guard(
                state.withParts().stream().map(part -> part.key.toGuard()).toList());
    }

    /** Reads the clock, and reports whether the grant is still held. That can be true after a signal to stop. */
    public final boolean isHeld() {
        return state.held();
    }

    /** Returns how long the grant lasts without another renewal, unless an administrator ends it. */
    public final Duration remaining() {
        return Duration.ofMillis(state.held() ? (long) Math.max(0, state.leftMs()) : 0);
    }

    /** Reads the clock, and throws a {@link ConclaveException} if the grant has ended or its code was signaled. */
    public final void check() {
        state.checkHeld();
        state.signal.check();
    }

    /** Waits for a time. It throws like {@link #check} as soon as that would, or if the thread is interrupted. */
    public final void sleep(Duration time) {
        try {
            state.signal.pause(Args.timeout(time));
        } finally {
            check(); // the signal explains an interrupt by the client
        }
    }

    /** Calls a listener on another thread when the code is signaled, or has been. A release is no signal. */
    public final void onSignal(Consumer<ConclaveException> listener) {
        Objects.requireNonNull(listener);
        state.signal.listen(reason -> {
            if (reason != Errors.RELEASED) {
                state.lease.rpc.threads.run(() -> listener.accept(Errors.copy(reason)));
            }
        });
    }

    /**
     * Checks the grant with a linearizable read. It returns only if the grant was current after the call began.
     *
     * @throws LostException if it was lost
     */
    public final void verify() {
        state.checkHeld();
        try {
            state.lease.grants.confirm(state.withParts(), state.lifetime, state.lease.rpc.config.timeoutMs());
        } finally {
            state.checkHeld();
        }
    }

    /** Treats the calling thread as a block of this grant until the result is closed. It throws like {@link #check}. */
    public final Block enter() {
        begin();
        return new Block(this);
    }

    /** Counts the block before the check, so that a concurrent close either waits for it or prevents it. */
    private void begin() {
        if (!state.blocks.begin()) {
            check();
            throw Errors.copy(Errors.RELEASED);
        }
        try {
            check();
        } catch (ConclaveException e) {
            state.blocks.end();
            throw e;
        }
    }

    /**
     * Returns an executor whose tasks are blocks of this grant, and of the others in whose blocks they are submitted.
     * The grant is kept until they have run, so the pool must not discard them. After a signal, it rejects tasks.
     */
    public final Executor executor(Executor pool) {
        Objects.requireNonNull(pool);
        return task -> {
            try {
                begin();
            } catch (ConclaveException e) {
                throw new RejectedExecutionException(e.getMessage(), e);
            }
            new BlockTask(this, task).submit(pool);
        };
    }

    @Override
    public final String toString() {
        return state.key.toString();
    }
}
