package io.github.conclavehq.conclave;

import org.jspecify.annotations.Nullable;

/** The leadership of an election. Releasing it resigns. */
public final class Term extends Tenure {
    Term(Wait.Won won) {
        super(won);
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
    public boolean isExclusive() {
        return true;
    }

    /** Runs code as a block of this term, which continues afterwards. It fails like {@link Mutex#call}. */
    public <T extends @Nullable Object, E extends Throwable> T call(Task<Term, T, E> code) throws E {
        return Ending.run(this, code).<E>report(holding.loss());
    }

    /** Changes the value that observers see. */
    public void proclaim(String value) {
        holding.checkHeld();
        Wire.ProclaimRequest request =
                new Wire.ProclaimRequest().name(name()).term(token()).value(Values.of(value));
        try {
            new Call<>(holding.lease.rpc, request).run();
        } catch (ConclaveException e) {
            if (Errors.isGone(e)) {
                holding.missing(holding.key.loss(e.getMessage()));
                holding.checkHeld();
            }
            throw e;
        }
    }
}
