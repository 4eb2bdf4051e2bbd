package io.github.conclavehq.conclave.internal.registry;

import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The instances of one service, by the rules of "Balancers" in docs/contributing/client-protocol.md. The time of a
 * change or a choice does not depend on their number. It is safe for concurrent use, and never blocks under its lock.
 */
public final class InstancePool {
    private static final double AVOID_MS = 5000;
    /**
     * An address is stalled if so many requests have had no response, for the margin beyond the usual time. It then gets
     * one request after a pause as long as its silence so far, from {@link #AVOID_MS} to the maximum.
     */
    private static final int STALL_REQUESTS = 4;

    private static final double STALL_MARGIN_MS = 50;
    private static final double MAX_PROBE_PAUSE_MS = 30_000;
    /** Applies until the usual response time is known. */
    private static final double FIRST_PATIENCE_MS = 1000;

    private static final int WAKES_PER_CHOICE = 8;

    // A tier is the sum of those of these that apply. Higher ones are better.
    private static final int SERVING = 1;
    private static final int IN_ZONE = 2;
    private static final int LISTED = 4;

    private final String zone;
    private final Map<String, String> where;
    /** Runs when the pool begins to choose expired instances. */
    private final Runnable onFallback;

    private final Map<String, Entry> entries = new LinkedHashMap<>();
    private final Map<String, Peer> peers = new HashMap<>();
    /** A usable entry is active or, once it was drawn while suspended, resting and in {@link #waking}. */
    private final List<WeightedSet<Entry>> active = tiers();

    private final List<WeightedSet<Entry>> resting = tiers();
    private final Deque<Entry> waking = new ArrayDeque<>();
    /** Oldest first. */
    private final Deque<Entry> expiring = new ArrayDeque<>();
    /** How many usable entries have not expired. */
    private int listed;

    private boolean fallingBack;
    /** The time of a response. */
    private double usualMs = Double.NaN;

    private double patienceMs = FIRST_PATIENCE_MS;

    /** What is known about an address. */
    private final class Peer {
        int entries;
        /** Set if its only entry has expired. */
        @Nullable
        Entry expired;

        boolean unreachable;
        double avoidedUntil;
        int unanswered;
        double firstSent;
        double lastSent;

        void reset() {
            unreachable = false;
            unanswered = 0;
        }

        /** Reports whether it gets requests only if no other address can. */
        boolean suspended(double now) {
            double pause = Math.min(Math.max(lastSent - firstSent, AVOID_MS), MAX_PROBE_PAUSE_MS);
            return (unreachable && now < avoidedUntil)
                    || (unanswered >= STALL_REQUESTS && now - firstSent >= patienceMs && now - lastSent < pause);
        }
    }

    private static final class Entry extends WeightedSet.Item {
        final Wire.Instance instance;
        final Peer peer;
        int tier = -1;
        /** Finite if it has expired. */
        double until = Time.FOREVER;
        /** Null if it is not usable, or was removed. */
        @Nullable
        WeightedSet<Entry> home;

        Entry(Wire.Instance instance, Peer peer) {
            super(instance.weight);
            this.instance = instance;
            this.peer = peer;
        }

        void move(@Nullable WeightedSet<Entry> to) {
            if (home != null) {
                home.remove(this);
            }
            home = to;
            if (to != null) {
                to.add(this);
            }
        }
    }

    InstancePool(String zone, Map<String, String> where, Runnable onFallback) {
        this.zone = zone;
        this.where = where;
        this.onFallback = onFallback;
    }

    private static List<WeightedSet<Entry>> tiers() {
        return Stream.generate(WeightedSet<Entry>::new).limit(2 * LISTED).toList();
    }

    synchronized void apply(Wire.WatchInstancesResponse response, double now) {
        Set<String> gone = new HashSet<>(response.snapshot ? entries.keySet() : Set.of());
        for (Wire.InstanceChange change : response.changes) {
            Peer peer = peers.get(change.instance.address);
            if (peer != null && peer.expired != null && !peer.expired.instance.id.equals(change.instance.id)) {
                remove(peer.expired); // its address has been reused
            }
            if (change.removed) {
                gone.add(change.instance.id);
            } else {
                gone.remove(change.instance.id);
                put(change.instance);
            }
        }
        for (Wire.ExpiredInstance told : response.expired) {
            Entry entry = entries.get(told.id);
            if (entry != null && gone.remove(told.id)) {
                expire(entry, told, now);
            }
        }
        for (String id : gone) {
            Entry entry = entries.get(id);
            // A node that has restarted no longer knows the instances that had expired.
            if (entry != null && (entry.until == Time.FOREVER || !response.snapshot)) {
                remove(entry);
            }
        }
        while (!expiring.isEmpty() && (expiring.element().home == null || expiring.element().until <= now)) {
            Entry oldest = expiring.remove();
            remove(oldest.home == null ? null : oldest);
        }
    }

    private void put(Wire.Instance instance) {
        Entry old = entries.get(instance.id);
        if (old != null
                && old.until == Time.FOREVER
                && old.instance.modRevision == instance.modRevision
                && old.instance.leaseId == instance.leaseId) {
            return; // a snapshot repeats it
        }
        remove(old);
        Entry entry = new Entry(instance, peers.computeIfAbsent(instance.address, address -> new Peer()));
        entries.put(instance.id, entry);
        entry.peer.entries++;
        entry.peer.reset(); // it may have been restarted
        boolean serves = instance.status == Wire.InstanceStatus.SERVING;
        if (instance.weight > 0 && (serves || instance.status == Wire.InstanceStatus.WARNING) && selects(instance)) {
            entry.tier = LISTED + (zone.isEmpty() || zone.equals(instance.zone) ? IN_ZONE : 0) + (serves ? SERVING : 0);
            entry.move(active.get(entry.tier));
            listed++;
            fallingBack = false;
        }
    }

    private boolean selects(Wire.Instance instance) {
        return where.entrySet().stream()
                .allMatch(wanted -> wanted.getValue().equals(instance.metadata.getOrDefault(wanted.getKey(), "")));
    }

    /** Keeps a removed instance as a fallback, unless it was not usable or its address has another one. */
    private void expire(Entry entry, Wire.ExpiredInstance told, double now) {
        if (entry.home == null || entry.peer.entries > 1 || !entry.instance.address.equals(told.address)) {
            remove(entry);
        } else if (entry.until == Time.FOREVER) {
            entry.tier -= LISTED;
            entry.until = now + told.usableFor.toMillis();
            entry.peer.expired = entry;
            entry.move(active.get(entry.tier));
            listed--;
            expiring.add(entry);
        }
    }

    private void remove(@Nullable Entry entry) {
        if (entry != null) {
            entries.remove(entry.instance.id);
            entry.move(null);
            listed -= entry.tier >= LISTED ? 1 : 0;
            if (--entry.peer.entries == 0) {
                peers.remove(entry.instance.address);
            }
        }
    }

    /** Draws an eligible instance of the best tier by weight. A suspended one comes after all others. */
    public synchronized Wire.@Nullable Instance choose(double now, Predicate<Wire.Instance> eligible) {
        Entry entry = chooseEntry(now, eligible);
        return entry == null ? null : entry.instance;
    }

    /** Returns all instances among which {@link #choose} would draw, in a stable order, for another balancer. */
    public synchronized List<Wire.Instance> best(double now, Predicate<Wire.Instance> eligible) {
        Entry sample = chooseEntry(now, eligible);
        if (sample == null) {
            return List.of();
        }
        boolean allSuspended = sample.peer.suspended(now);
        return entries.values().stream()
                .filter(entry -> entry.tier == sample.tier && now < entry.until && eligible.test(entry.instance))
                .filter(entry -> allSuspended || !entry.peer.suspended(now))
                .map(entry -> entry.instance)
                .toList();
    }

    private @Nullable Entry chooseEntry(double now, Predicate<Wire.Instance> eligible) {
        wake(now);
        int lowest = listed > 0 ? LISTED : 0;
        for (List<WeightedSet<Entry>> homes : List.of(active, resting)) {
            for (int tier = lowest + LISTED - 1; tier >= lowest; tier--) {
                Entry entry = draw(homes.get(tier), now, eligible);
                if (entry != null) {
                    if (listed == 0 && !fallingBack) {
                        fallingBack = true;
                        onFallback.run();
                    }
                    return entry;
                }
            }
        }
        return null;
    }

    /** Makes the resting entries active that are no longer suspended, a few at a time. */
    private void wake(double now) {
        for (int left = Math.min(waking.size(), WAKES_PER_CHOICE); left > 0; left--) {
            Entry entry = waking.remove();
            if (entry.home != resting.get(entry.tier)) {
                continue; // it was removed, or has expired
            }
            if (entry.peer.suspended(now)) {
                waking.add(entry);
            } else {
                entry.move(active.get(entry.tier));
            }
        }
    }

    /** Takes the entries that it cannot return out of the set, so that it draws none of them twice. */
    private @Nullable Entry draw(WeightedSet<Entry> home, double now, Predicate<Wire.Instance> eligible) {
        List<Entry> skipped = new ArrayList<>();
        Entry entry = home.draw();
        for (; entry != null; entry = home.draw()) {
            if (entry.until <= now) {
                remove(entry);
            } else if (home == active.get(entry.tier) && entry.peer.suspended(now)) {
                entry.move(resting.get(entry.tier));
                waking.add(entry);
            } else if (eligible.test(entry.instance)) {
                break;
            } else {
                skipped.add(entry);
                entry.move(null);
            }
        }
        skipped.forEach(other -> other.move(home));
        return entry;
    }

    /** Records a request. It is unanswered until the next response, also after its caller has given up. */
    public synchronized void sent(String address, double now) {
        Peer peer = peers.get(address);
        if (peer != null) {
            peer.avoidedUntil = now + AVOID_MS; // if it is unreachable, only this request finds out whether it is back
            peer.firstSent = peer.unanswered++ == 0 ? now : peer.firstSent;
            peer.lastSent = now;
        }
    }

    /** Undoes {@link #sent} for a request that has failed otherwise than by a timeout or a cancellation. */
    public synchronized void withdraw(String address) {
        Peer peer = peers.get(address);
        if (peer != null && peer.unanswered > 0) {
            peer.unanswered--;
        }
    }

    public synchronized void responded(String address, double tookMs) {
        Peer peer = peers.get(address);
        if (peer != null) {
            peer.reset();
        }
        // A moving average, on which a few slow responses have little effect.
        usualMs = Double.isNaN(usualMs)
                ? Math.min(tookMs, MAX_PROBE_PAUSE_MS)
                : usualMs + (Math.min(tookMs, 2 * patienceMs) - usualMs) / 8;
        patienceMs = usualMs + STALL_MARGIN_MS;
    }

    /** Records a failed connection, and reports whether the address was reachable before. */
    public synchronized boolean failed(String address, double now) {
        Peer peer = peers.get(address);
        if (peer == null) {
            return false;
        }
        boolean first = !peer.unreachable;
        peer.reset();
        peer.unreachable = true;
        peer.avoidedUntil = now + AVOID_MS;
        remove(peer.expired);
        return first;
    }
}
