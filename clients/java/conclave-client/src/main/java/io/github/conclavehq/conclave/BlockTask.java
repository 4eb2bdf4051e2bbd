package io.github.conclavehq.conclave;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;

/** A task of a grant's executor. It counts as running code from its submission. */
final class BlockTask implements Runnable {
    private final Runnable task;
    private final List<Grant> grants = new ArrayList<>();
    private final AtomicBoolean taken = new AtomicBoolean();

    /** The task has already been counted for its own grant. */
    BlockTask(Grant own, Runnable task) {
        this.task = task;
        for (Grant enclosing : Block.grants()) {
            if (enclosing != own && enclosing.state.blocks.begin()) {
                grants.add(enclosing);
            }
        }
        grants.add(own);
    }

    void submit(Executor pool) {
        try {
            pool.execute(this);
        } catch (RuntimeException | Error e) {
            if (!taken.getAndSet(true)) {
                grants.forEach(grant -> grant.state.blocks.end());
            }
            throw e;
        }
    }

    @Override
    public void run() {
        if (taken.getAndSet(true)) {
            return;
        }
        Deque<Block> blocks = new ArrayDeque<>();
        try {
            grants.forEach(grant -> blocks.push(new Block(grant)));
            task.run();
        } catch (Throwable e) {
            grants.forEach(grant -> grant.taskFailure = e);
            throw e;
        } finally {
            blocks.forEach(Block::close);
        }
    }
}
