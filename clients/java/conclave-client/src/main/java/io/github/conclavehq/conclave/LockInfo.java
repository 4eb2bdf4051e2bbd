package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** The holders of a lock, of which there are none if it is free, its first waiters in order, and their total number. */
public record LockInfo(List<Holder> holders, List<String> waiters, long waiting) {
    /** One hold, with the identity of its client. */
    public record Holder(String identity, String host, long pid, long token, int slot, Instant since) {}

    static LockInfo of(Wire.@Nullable Mutex mutex) {
        Wire.Mutex wire = mutex == null ? new Wire.Mutex() : mutex;
        List<Wire.MutexHold> holds = wire.sharers.isEmpty() && wire.hold != null ? List.of(wire.hold) : wire.sharers;
        return new LockInfo(
                holds.stream()
                        .filter(hold -> hold.delayedFor == null)
                        .map(LockInfo::holder)
                        .toList(),
                wire.waiters.stream()
                        .map(waiter -> waiter.card == null ? "" : waiter.card.identity)
                        .toList(),
                wire.waiting);
    }

    private static Holder holder(Wire.MutexHold hold) {
        Wire.Card card = hold.card == null ? new Wire.Card() : hold.card;
        return new Holder(
                card.identity,
                card.host,
                card.pid,
                hold.token,
                hold.slot,
                Objects.requireNonNullElse(card.since, Instant.EPOCH));
    }
}
