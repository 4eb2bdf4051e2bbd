package io.github.conclavehq.conclave;

/**
 * Code without a result that runs under a grant. Its block ends when it returns, so use a {@link Task} for code that
 * returns a future.
 *
 * @param <G> the grant
 * @param <E> the checked exception, if there is one
 */
@FunctionalInterface
public interface Action<G extends Grant, E extends Throwable> {
    /** Runs the code. */
    void run(G grant) throws E;
}
