package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ForkJoinTask;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** What a client knows about its threads' locks: which ones each owns, and who waits locally. */
final class LocalLocks {
    /** How many exclusive requests for one name are at the server. Each needs another session. */
    private static final int MAX_AT_SERVER = 8;
    /** How many holds a request can list as kept. */
    private static final int MAX_KEEPS = 64;

    final Leases leases;
    private final ThreadLocal<List<Owned>> owned = ThreadLocal.withInitial(ArrayList::new);
    /** The exclusive requests for each name, in order. The first ones are admitted. */
    private final Map<String, WaitQueue> queues = new HashMap<>();

    /** A hold that belongs to a thread, and how often that has taken it. */
    static final class Owned {
        final Hold hold;
        final long task = taskDepth();
        int count = 1;
        /** The part of the count that is from a Lock, and not from a block. */
        int locked;

        Owned(Hold hold) {
            this.hold = hold;
        }
    }

    private static final class WaitQueue {
        final Set<CompletableFuture<@Nullable Void>> waiting = new LinkedHashSet<>();
        int admitted;
    }

    /** Counts the ForkJoinPool tasks on this thread. One that waits runs others, which must not reenter its locks. */
    static long taskDepth() {
        Predicate<StackWalker.StackFrame> runsTask =
                frame -> frame.getClassName().equals(ForkJoinTask.class.getName());
        return ForkJoinTask.inForkJoinPool()
                ? StackWalker.getInstance()
                        .walk(frames -> frames.filter(runsTask).count())
                : 0;
    }

    LocalLocks(Leases leases) {
        this.leases = leases;
    }

    /** Returns the calling thread's holds, oldest first. */
    List<Owned> owned() {
        return owned.get();
    }

    /** Returns the holds that the calling thread does not release before its next wait has ended. */
    List<Wire.HoldRef> keeps() {

        return Stream.concat(Block.grants().stream(), owned().stream().map(own -> own.hold))
                .filter(grant -> grant instanceof Hold && grant.state.lease.rpc == leases.rpc && grant.isHeld())
                .distinct()
                .flatMap(grant -> grant.state.holdRefs().stream())
                .limit(MAX_KEEPS)
                .toList();
    }

    /** Waits until a request may go to the server. Call {@link #leave} when its name is free again. */
    void admit(String name, Wait wait) {
        CompletableFuture<@Nullable Void> turn = new CompletableFuture<>();
        WaitQueue queue;
        synchronized (this) {
            queue = queues.computeIfAbsent(name, absent -> new WaitQueue());
            if (queue.admitted < MAX_AT_SERVER) {
                queue.admitted++;
                return;
            }
            queue.waiting.add(turn);
        }
        try {
            if (!wait.signal.await(turn, wait.leftMs())) {
                wait.signal.check();
                throw wait.timedOut();
            }
        } catch (ConclaveException e) {
            synchronized (this) {
                if (!queue.waiting.remove(turn)) {
                    leave(name); // it was admitted in the meantime
                }
            }
            throw e;
        }
    }

    synchronized void leave(String name) {
        WaitQueue queue = queues.get(name);
        Iterator<CompletableFuture<@Nullable Void>> waiting = queue.waiting.iterator();
        if (waiting.hasNext()) {
            CompletableFuture<@Nullable Void> next = waiting.next();
            waiting.remove();
            next.complete(null);
        } else if (--queue.admitted == 0) {
            queues.remove(name);
        }
    }
}
