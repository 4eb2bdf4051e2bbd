package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ForkJoinTask;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** What a client knows about its threads' locks: which ones each owns. */
final class LocalLocks {
    /** How many holds a request can list as kept. */
    private static final int MAX_KEEPS = 64;

    final Leases leases;
    private final ThreadLocal<List<Owned>> owned = ThreadLocal.withInitial(ArrayList::new);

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
}
