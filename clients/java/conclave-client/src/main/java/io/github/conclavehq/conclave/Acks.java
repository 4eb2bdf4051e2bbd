package io.github.conclavehq.conclave;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** Combines the acks of the handlers that end while an earlier request is in flight. The first of them sends all. */
final class Acks {
    private static final int MAX_ACKS = 100;
    /** An ack with a longer result is sent alone, so that no batch exceeds the size of a request. */
    private static final int MAX_RESULT_LENGTH = 1024;
    /** How long a batch waits for the earlier one. Its claims are no longer extended. */
    private static final double MAX_WAIT_MS = 10;

    private final Predicate<List<Slots.Slot>> send;
    private @Nullable Batch gathering;
    private CompletableFuture<Boolean> last = CompletableFuture.completedFuture(true);

    private record Batch(
            Lease lease, List<Slots.Slot> slots, CompletableFuture<?> earlier, CompletableFuture<Boolean> acked) {}

    /** {@code send} acks the jobs of slots that have the same session, and reports whether it has. */
    Acks(Predicate<List<Slots.Slot>> send) {
        this.send = send;
    }

    /** Acks the job of a slot. It returns false if the job still needs its ack. */
    boolean ack(Slots.Slot slot) {
        if (length(slot.claim.result) > MAX_RESULT_LENGTH) {
            return send.test(List.of(slot));
        }
        Lease lease = slot.claim.holding.lease;
        Batch batch;
        boolean first;
        synchronized (this) {
            first = gathering == null
                    || gathering.lease() != lease
                    || gathering.slots().size() == MAX_ACKS;
            if (first) {
                gathering = new Batch(lease, new ArrayList<>(), last, new CompletableFuture<>());
                last = gathering.acked();
            }
            batch = gathering;
            batch.slots().add(slot);
        }
        if (first) {
            send(batch);
        }
        Threads.join(batch.acked(), Time.FOREVER);
        return batch.acked().join();
    }

    private void send(Batch batch) {
        try {
            Threads.join(batch.earlier(), MAX_WAIT_MS);
            synchronized (this) {
                gathering = gathering == batch ? null : gathering;
            }
            batch.acked().complete(send.test(batch.slots()));
        } finally {
            batch.acked().complete(false);
        }
    }

    private static int length(Wire.@Nullable Value result) {
        return result == null ? 0 : result.text != null ? result.text.length() : result.bytes.length;
    }
}
