package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.session.GrantState;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The election loop. Stopping it cancels the campaign, or signals the term's blocks, waits for them and resigns. It
 * keeps the JVM alive until then.
 */
public final class Candidacy extends Loop {
    /** How long a campaign and its term must last to reset the backoff. */
    private static final double STEADY_MS = 5000;

    private final Election election;
    private final Task<Term, ?, ?> lead;
    private volatile @Nullable Term current;
    private @Nullable Throwable failure;

    Candidacy(Leases leases, Election election, Task<Term, ?, ?> lead) {
        super(leases, "the candidacy in " + election);
        this.election = election;
        this.lead = lead;
    }

    /** Returns the term while this process leads and is not stopping. Use {@link Term#call} to run code in it. */
    public Optional<Term> term() {
        return Optional.ofNullable(current).filter(term -> term.isHeld() && !stop.aborted());
    }

    @Override
    @Nullable
    Throwable run() {
        for (Backoff backoff = new Backoff(); !stop.aborted(); stop.pause(backoff.next(0))) {
            double began = Time.ms();
            try {
                if (serve(election.campaign(Time.FOREVER, stop))) {
                    break;
                }
            } catch (ConclaveException e) {
                if (stop.aborted()) {
                    break;
                }
                if (!Errors.isTransient(e)) {
                    return e;
                }
                rpc.log.warn(this + " failed, retrying: " + e.getMessage());
            }
            if (Time.ms() - began > STEADY_MS) {
                backoff.reset();
            }
        }
        return failure;
    }

    /** Runs one term and resigns. It reports whether the loop ends. */
    private boolean serve(Term term) {
        GrantState state = term.state;
        Consumer<ConclaveException> signal = state.signal::abort;
        term.loop = this;
        stop.listen(signal);
        current = term;
        Ending<?> ending;
        ConclaveException loss;
        boolean signaled;
        try {
            ending = Ending.run(term, term.observed.around(lead));
            signaled = isSignal(ending.failure(), state);
            term.failure = signaled ? null : ending.failure();
            if (ending.failure() != null) { // its tasks would keep the term
                state.signal.abort(Errors.of(Reason.STOPPED, this + " has failed"));
            }
        } finally {
            Thread.interrupted(); // the code may have left the flag set
            loss = term.leave();
            current = null;
            stop.remove(signal);
        }
        Throwable error = ending.failure();
        boolean fatal = ending.lazy() || error instanceof Error;
        if (loss instanceof LostException && !fatal) {
            rpc.log.warn("campaigning again, because " + loss.getMessage(), signaled ? null : error);
            return false;
        }
        if (error instanceof ConclaveException own) {
            own.leftBlock();
        }
        failure = fatal || !signaled ? error : null;
        return true;
    }

    /** Reports whether an exception is the result of the signal, or of an interrupt that came with it. */
    static boolean isSignal(@Nullable Throwable error, GrantState state) {
        ConclaveException signal = state.signal.aborted() ? state.signal.reason() : Errors.RELEASED;
        Throwable cause = error;
        for (int depth = 0; cause != null && depth < 16; depth++, cause = cause.getCause()) {
            boolean interrupt = cause instanceof InterruptedException
                    || cause instanceof java.nio.channels.ClosedByInterruptException
                    || (cause instanceof ConclaveException own && Errors.is(own, Reason.INTERRUPTED));
            if ((interrupt && signal != Errors.RELEASED)
                    || (cause instanceof ConclaveException own && Errors.is(own, signal.reason()))) {
                return true;
            }
        }
        return false;
    }
}
