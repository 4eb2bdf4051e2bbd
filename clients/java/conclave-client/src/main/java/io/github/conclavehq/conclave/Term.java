package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Call;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import kotlin.internal.LowPriorityInOverloadResolution;
import org.jspecify.annotations.Nullable;

/** The leadership of an election. Releasing it resigns. */
@SuppressWarnings("overloads") // a Task is a Code, so Java prefers it
public final class Term extends Tenure {
    final Observed observed;
    /** The exception with which the code of its election loop has ended. */
    volatile @Nullable Throwable failure;

    Term(Wait.Won won, @Nullable Duration timeLimit) {
        super(won, "term", timeLimit);
        observed = Observed.start(state.lease.rpc, ClientObserver.Type.TERM, name(), "")
                .granted(token());
        state.lifetime.listen(reason -> {
            if (reason instanceof LostException) {
                observed.endLater(ClientObserver.Outcome.LOST, reason);
                leaveSessionLater();
            } else {
                observed.endLater(failure == null ? ClientObserver.Outcome.OK : ClientObserver.Outcome.FAILED, failure);
            }
        });
    }

    /** The application may never close a lost term. After a TTL, the next leader no longer waits for that. */
    private void leaveSessionLater() {
        if (!needsRelease() && !state.lease.lifetime.aborted()) {
            state.lease.rpc.threads.after((double) state.lease.settings.ttlMs(), () -> {
                if (state.lease.alive()) {
                    state.lease.unreleased.remove(state);
                }
            });
        }
    }

    /**
     * Returns the innermost term in whose block the calling thread runs.
     *
     * @throws IllegalStateException if there is none
     */
    public static Term current() {
        return Block.current(Term.class);
    }

    @Override
    void awaitReport() {
        observed.flush();
    }

    @Override
    public boolean isExclusive() {
        return true;
    }

    /**
     * Runs code as a block of this term, which continues afterwards. It fails like {@link Mutex#call(Task)}.
     *
     * @throws LostException if the term is lost before the code has ended
     */
    @LowPriorityInOverloadResolution
    public <T extends @Nullable Object, E extends Throwable> T call(Task<Term, T, E> code) throws E {
        return Ending.run(this, code).<E>report(state.loss());
    }

    /** Is {@link #call(Task)} for Kotlin. */
    public <T extends @Nullable Object> T call(Code<Term, T> code) throws Throwable {
        return call((Task<Term, T, Throwable>) code::call);
    }

    /**
     * Changes the value that observers see.
     *
     * @throws LostException if the term was lost
     */
    public void proclaim(String value) {
        state.checkHeld();
        Wire.ProclaimRequest request =
                new Wire.ProclaimRequest().name(name()).term(token()).value(Values.of(value));
        try {
            new Call<>(state.lease.rpc, request).run();
        } catch (ConclaveException e) {
            if (Errors.isGone(e)) {
                state.missing(state.key.loss(e.getMessage()));
                state.checkHeld();
            }
            throw e;
        }
    }
}
