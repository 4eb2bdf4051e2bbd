package io.github.conclavehq.conclave.internal.transport;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/** The configured nodes. All calls go to the current one, until it fails or names another as the leader. */
public final class Endpoints {
    private static final double FOLLOW_INTERVAL_MS = 1000;
    /** How long a node that has failed is not followed: it may lead, yet be unreachable from here. */
    private static final double DISTRUST_MS = 30_000;

    private static final ConclaveException MOVED =
            Errors.of(Reason.UNAVAILABLE, "the client has moved to another node");

    public final List<Endpoint> all;
    private final AtomicReference<Stay> stay;
    private volatile double followedAt = -Time.FOREVER;

    /** The use of a node. Its signal aborts when the client moves on, so that waits and streams move too. */
    public record Stay(Endpoint node, Signal left) {}

    public Endpoints(List<Endpoint> all) {
        this.all = all;
        stay = new AtomicReference<>(
                new Stay(all.get(ThreadLocalRandom.current().nextInt(all.size())), new Signal()));
    }

    public Stay current() {
        return stay.get();
    }

    /** Moves to the next node, unless another call has already left the failed one. */
    public void failOver(Endpoint failed) {
        failed.failedAt = Time.ms();
        if (all.size() > 1) {
            move(failed, after(failed));
        }
    }

    public Endpoint after(Endpoint node) {
        return all.get((all.indexOf(node) + 1) % all.size());
    }

    /**
     * Gives up the connections to a node, unless that has been done since its silence {@code began}. A single endpoint
     * may stand for several nodes, so its waits move too.
     */
    public void reconnect(Endpoint silent, double began) {
        if (!Endpoint.isFirstSince(silent.disconnectedAt, began)) {
            return;
        }
        silent.disconnect();
        if (all.size() == 1) {
            move(silent, silent);
        }
    }

    /** Moves to the leader if one of its URLs is configured. */
    public void follow(Endpoint from, @Nullable String leaderUrls) {
        if (leaderUrls == null || from != current().node() || Time.ms() - followedAt < FOLLOW_INTERVAL_MS) {
            return;
        }
        followedAt = Time.ms();
        List<String> urls = List.of(leaderUrls.split(","));
        all.stream()
                .filter(node -> node != from && urls.contains(node.url) && Time.ms() - node.failedAt > DISTRUST_MS)
                .findFirst()
                .ifPresent(leader -> move(from, leader));
    }

    private void move(Endpoint from, Endpoint to) {
        Stay before = current();
        if (before.node() == from && stay.compareAndSet(before, new Stay(to, new Signal()))) {
            before.left().abort(MOVED);
        }
    }
}
