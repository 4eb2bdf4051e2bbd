package io.github.conclavehq.conclave;

/**
 * Code without a result that runs under a grant. Its block ends when it returns, so use a {@link Task} for code that
 * returns a future.
 */
@FunctionalInterface
public interface Action<G extends Grant, E extends Throwable> extends Code.WithoutResult<G> {
    /** Runs the code. */
    @Override
    void run(G grant) throws E;
}
