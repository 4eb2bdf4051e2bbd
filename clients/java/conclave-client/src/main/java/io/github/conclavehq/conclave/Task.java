package io.github.conclavehq.conclave;

import org.jspecify.annotations.Nullable;

/**
 * Code that runs under a grant. If it returns a {@code Future} or a {@code CompletionStage}, its block lasts until that
 * has completed. A {@code Stream} or a {@code Publisher} is rejected, because its code would run later.
 */
@FunctionalInterface
public interface Task<G extends Grant, T extends @Nullable Object, E extends Throwable> extends Code<G, T> {
    /** Runs the code. */
    @Override
    T call(G grant) throws E;
}
