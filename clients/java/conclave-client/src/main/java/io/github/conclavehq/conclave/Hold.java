package io.github.conclavehq.conclave;

import org.jspecify.annotations.Nullable;

/** The hold of a mutex, a share of it, or a slot of a semaphore. */
public final class Hold extends Tenure {
    private final boolean exclusive;

    Hold(Wait.Won won, boolean exclusive) {
        super(won);
        this.exclusive = exclusive;
    }

    /**
     * Returns the innermost hold in whose block the calling thread runs.
     *
     * @throws IllegalStateException if there is none
     */
    public static Hold current() {
        return Block.current(Hold.class);
    }

    @Override
    public boolean isExclusive() {
        return exclusive;
    }

    /** Returns the slot of a shared hold, which is the lowest that was free. */
    public int slot() {
        return holding.key.slot();
    }

    /** Runs code as a block of this hold, which is not released afterwards. It fails like {@link Mutex#call}. */
    public <T extends @Nullable Object, E extends Throwable> T call(Task<Hold, T, E> code) throws E {
        return Ending.run(this, code).<E>report(holding.loss());
    }
}
