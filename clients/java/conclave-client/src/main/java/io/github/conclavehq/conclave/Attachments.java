package io.github.conclavehq.conclave;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;

/**
 * The explicit holds and terms that one thread has acquired, and that nobody has closed or detached. A lost one stays,
 * because the thread may still run the code that it was to protect.
 */
final class Attachments {
    /** Beyond this number, which no transaction can check, the thread forgets those that have ended. */
    private static final int MAX = 64;

    private static final ThreadLocal<List<Tenure>> OF_THREAD = ThreadLocal.withInitial(ArrayList::new);

    /** The thread's list. Only that thread adds to it, but any can remove. */
    private final List<Tenure> tenures = OF_THREAD.get();

    private Attachments() {}

    static Attachments ofCurrentThread() {
        return new Attachments();
    }

    /** Attaches an exclusive grant to the calling thread, in place of the client's earlier grant of the same name. */
    static <T extends Tenure> T attach(T tenure) {
        if (tenure.isExclusive()) {
            ofCurrentThread().add(tenure);
        }
        return tenure;
    }

    private void add(Tenure tenure) {
        synchronized (tenures) {
            boolean full = tenures.size() >= MAX;
            tenures.removeIf(old -> succeeds(tenure, old) || (full && old.state.lifetime.aborted()));
            tenures.add(tenure);
        }
        tenure.attachedTo = this;
    }

    private static boolean succeeds(Tenure tenure, Tenure old) {
        return tenure.state.lease.rpc == old.state.lease.rpc
                && tenure.kind.equals(old.kind)
                && tenure.names().equals(old.names());
    }

    boolean isOfCurrentThread() {
        return tenures == OF_THREAD.get();
    }

    List<Tenure> list() {
        synchronized (tenures) {
            return List.copyOf(tenures);
        }
    }

    void remove(Predicate<Tenure> test) {
        synchronized (tenures) {
            tenures.removeIf(test);
        }
    }
}
