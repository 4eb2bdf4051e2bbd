package io.github.conclavehq.conclave;

import java.time.Duration;
import kotlin.internal.LowPriorityInOverloadResolution;
import org.jspecify.annotations.Nullable;

/** The hold of one or several mutexes, a share of one, or a slot of a semaphore. */
@SuppressWarnings("overloads") // a Task is a Code, so Java prefers it
public final class Hold extends Tenure {
    private final boolean exclusive;

    Hold(Wait.Won won, boolean exclusive, String kind, @Nullable Duration timeLimit) {
        super(won, kind, timeLimit);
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
        return state.key.slot();
    }

    /**
     * Runs code as a block of this hold, which is not released afterwards. It fails like {@link Mutex#call(Task)}.
     *
     * @throws LostException if the hold is lost before the code has ended
     */
    @LowPriorityInOverloadResolution
    public <T extends @Nullable Object, E extends Throwable> T call(Task<Hold, T, E> code) throws E {
        return Ending.<Hold, T, E>observe(this, kind, code, failed -> state.loss());
    }

    /** Is {@link #call(Task)} for Kotlin. */
    public <T extends @Nullable Object> T call(Code<Hold, T> code) throws Throwable {
        return call((Task<Hold, T, Throwable>) code::call);
    }
}
