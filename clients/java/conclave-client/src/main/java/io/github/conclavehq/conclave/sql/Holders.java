package io.github.conclavehq.conclave.sql;

import io.github.conclavehq.conclave.Block;
import io.github.conclavehq.conclave.Tenure;
import java.util.List;

/**
 * The holds and terms under which a statement or transaction began. It depends on the {@code detachable} ones only while
 * they are {@link Tenure#isAttached attached}: a thread that was given one may close it at any time.
 */
record Holders(List<Tenure> all, List<Tenure> detachable) {
    static final Holders NONE = new Holders(List.of(), List.of());

    /** The calling thread must have read the list. One that the thread no longer has was detached since. */
    static Holders of(List<Tenure> all) {
        return new Holders(
                all,
                all.stream()
                        .filter(holder -> !Block.grants().contains(holder))
                        .filter(holder ->
                                holder.isAttached() || !Tenure.ofCurrentThread().contains(holder))
                        .toList());
    }

    /** Returns those on which it still depends. */
    List<Tenure> remaining() {
        return all.stream()
                .filter(holder -> holder.isAttached() || !detachable.contains(holder))
                .toList();
    }

    boolean isEmpty() {
        return all.isEmpty();
    }
}
