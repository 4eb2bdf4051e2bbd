package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.internal.transport.Endpoint;
import io.github.conclavehq.conclave.internal.transport.ServerStream;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The state of one of a session's two presence streams. The lock of its {@link Presence} protects it. */
final class PresenceSlot {
    /** How many attempts look for a second node before both streams use the same one. */
    static final int MAX_MISSES = 8;
    /** How long an endpoint that did not respond is passed over, because each attempt there delays a session. */
    private static final double DISTRUST_MS = 300_000;

    final int index;
    final Backoff backoff = new Backoff();
    /** The position of the endpoint that is tried next. */
    int cursor;

    long number;
    /** The last stream that was attached, until it ends. */
    @Nullable
    ServerStream<Wire.WatchLeaseResponse> stream;

    Wire.Attachment attachment = new Wire.Attachment();
    boolean silent;
    volatile boolean broken;
    boolean attempting;
    /** The attempts that have not found a node other than that of the other stream. */
    int misses;

    double attemptedAt = Time.ms();
    double pauseMs;

    PresenceSlot(int index, int cursor) {
        this.index = index;
        this.cursor = cursor;
    }

    boolean healthy() {
        return stream != null && !silent && !broken;
    }

    void fallSilent() {
        silent = true;
        cursor++;
    }

    /** Selects the next endpoint in turn. The endpoint of the client's calls does not matter. */
    Endpoint choose(List<Endpoint> all, PresenceSlot other) {
        List<Endpoint> inTurn = new ArrayList<>(all);
        Collections.rotate(inTurn, -cursor);
        boolean triesAll = healthy() || backoff.failures() > MAX_MISSES;
        List<Endpoint> trusted = inTurn.stream()
                .filter(node -> triesAll || Time.ms() - node.silentAt > DISTRUST_MS)
                .toList();
        Endpoint taken = misses + backoff.failures() == 0 && other.stream != null ? other.stream.node : null;
        Endpoint chosen = trusted.stream()
                .filter(node -> node != taken)
                .findFirst()
                .orElse((trusted.isEmpty() ? inTurn : trusted).get(0));
        cursor = all.indexOf(chosen);
        return chosen;
    }
}
