package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.session.GrantState;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * One thread's code under a grant. The client does not give up the grant before the block is closed. Callbacks and
 * handlers have a block, and {@link Grant#enter} opens one for other code.
 */
public final class Block implements AutoCloseable {
    private static final ThreadLocal<@Nullable Block> INNERMOST = new ThreadLocal<>();

    private final Grant grant;
    private final @Nullable Block outer = innermost();
    private final Thread thread = Thread.currentThread();
    private final Runnable interrupt = this::interrupt;
    private volatile boolean closed;
    private boolean interrupted;

    /** Opens a block that {@code Blocks.begin} has counted. */
    Block(Grant grant) {
        this.grant = grant;
        INNERMOST.set(this);
        grant.state.blocks.attach(interrupt);
    }

    /**
     * Returns the grants in whose blocks the calling thread runs, outermost first. In a task of {@link Grant#executor},
     * they include those of the thread that has submitted it. Some may have been lost or released.
     */
    public static List<Grant> grants() {
        Block innermost = innermost();
        if (innermost == null) {
            return List.of();
        }
        Deque<Grant> all = new ArrayDeque<>();
        for (Block block = innermost; block != null; block = block.outer) {
            if (!block.closed) {
                all.push(block.grant);
            }
        }
        return all.stream().distinct().toList();
    }

    /** Returns the innermost grant of a type. */
    static <G extends Grant> G current(Class<G> type) {
        return grants().stream()
                .filter(type::isInstance)
                .map(type::cast)
                .reduce((outer, inner) -> inner)
                .orElseThrow(() -> new IllegalStateException("this thread runs in no block of a " + type.getSimpleName()
                        + "; start a block's other work with its grant's executor"));
    }

    /**
     * Returns the signal of a wait. It aborts with another, and with any later signal to the calling thread's blocks.
     * A block that was asked to stop still has its grant, and may wait in order to clean up.
     *
     * @throws ConclaveException if one of the blocks has lost its grant
     */
    static Signal within(Signal end) {
        checkGrants();
        List<Signal> parents = new ArrayList<>(List.of(end));
        for (Grant enclosing : grants()) {
            GrantState state = enclosing.state;
            if (state.held() || state.loss() != null) { // a release ends no later wait
                parents.add(state.signal.aborted() ? state.lifetime : state.signal);
            }
        }
        return new Signal(parents.toArray(new Signal[0]));
    }

    /** Reads the clock, and throws if one of the calling thread's blocks has lost its grant. */
    static void checkGrants() {
        for (Grant enclosing : grants()) {
            ConclaveException loss = enclosing.state.loss();
            if (loss != null) {
                throw Errors.copy(loss);
            }
        }
    }

    private static @Nullable Block innermost() {
        Block block = INNERMOST.get();
        while (block != null && block.closed) {
            block = block.outer;
        }
        return block;
    }

    /** It has the same lock as the end of the block, so that no interrupt reaches the thread's later code. */
    private synchronized void interrupt() {
        if (!closed) {
            interrupted = true;
            thread.interrupt();
        }
    }

    /** Ends the block. On the block's own thread, it also clears the flag if the client has interrupted that. */
    @Override
    public void close() {
        boolean own = thread == Thread.currentThread();
        synchronized (this) {
            if (closed) {
                return;
            }
            closed = true;
            if (interrupted && own) {
                Thread.interrupted();
            }
        }
        if (own) {
            INNERMOST.set(innermost());
        }
        grant.state.blocks.detach(interrupt);
        grant.state.blocks.end();
    }
}
