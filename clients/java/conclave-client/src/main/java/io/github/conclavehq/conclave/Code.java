package io.github.conclavehq.conclave;

import org.jspecify.annotations.Nullable;

/**
 * A {@link Task} whose exception has no type. Kotlin cannot infer that type, so it calls the overloads with this
 * parameter, while Java calls those with a task.
 */
@FunctionalInterface
public interface Code<G extends Grant, T extends @Nullable Object> {
    /** Runs the code. */
    T call(G grant) throws Throwable;

    /** The same for an {@link Action}. */
    @FunctionalInterface
    interface WithoutResult<G extends Grant> {
        /** Runs the code. */
        void run(G grant) throws Throwable;
    }
}
