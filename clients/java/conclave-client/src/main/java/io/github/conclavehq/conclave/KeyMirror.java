package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.call.Follower;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** Loads the keys with a prefix, and follows them in one history until an error. One thread at a time uses it. */
final class KeyMirror implements AutoCloseable {
    private static final Duration PROGRESS = Duration.ofSeconds(2);
    private static final double SILENCE_MS = 3.0 * PROGRESS.toMillis();
    /** How often the head is read while events arrive, because they may have waited in a backlog. */
    private static final double RECHECK_MS = 1000;

    private final Caller caller;
    private final Span span;
    private final Follower<Wire.WatchResponse> stream;
    private long history;
    private Version newest = new Version(new KeyState(null, 0));
    /** All changes up to this revision are in the state. Before the load, the stream begins now. */
    private long complete = -1;
    /** The state with the part of a revision that has arrived. */
    private @Nullable KeyState draft;
    /** The cluster's revision at the time {@code asked}. */
    private long head;

    private Time asked = Time.now();
    /** Whether events have arrived since then. */
    private boolean busy;
    /** The time of the last head that the stream has reached. */
    private @Nullable Time confirmed;

    /** Whether the stream is open and has caught up. */
    private volatile boolean following;

    /** A complete state. */
    static final class Version {
        final KeyState state;
        /** A time at which the cluster had no newer state. */
        private volatile @Nullable Time confirmed;

        private Version(KeyState state) {
            this.state = state;
        }
    }

    KeyMirror(Caller caller, Span span, Signal signal) {
        this.caller = caller;
        this.span = span;
        stream = new Follower<>(caller.rpc(), this::request, signal, SILENCE_MS);
        stream.onBreak(() -> following = false);
    }

    private Request<Wire.WatchResponse> request() {
        return new Wire.WatchRequest()
                .span(span.wire)
                .startRevision(complete + 1)
                .progressEvery(PROGRESS);
    }

    /** Reads the clock, and reports whether a version counts as the cluster's. Any thread may call it. */
    boolean isFresh(Version version) {
        Time last = version.confirmed;
        return following && last != null && last.ageMs() < SILENCE_MS;
    }

    /** The stream names the history before any key is read, so that it detects every later replacement. */
    Version load() {
        history = stream.next().historyId;
        Listing listing = Listing.read(caller, span);
        KeyTree tree = null;
        for (KeyValue entry : listing.entries()) {
            tree = KeyTree.put(tree, entry);
        }
        complete = listing.revision();
        newest = new Version(new KeyState(tree, complete));
        return confirm();
    }

    /** Waits for a message, and returns the newest complete state. */
    Version advance() {
        if (busy && complete >= head && asked.ageMs() >= RECHECK_MS) {
            readHead();
        }
        Wire.WatchResponse message = stream.next();
        if (message.historyId != 0 && message.historyId != history) {
            throw Errors.of(Reason.CLUSTER_REPLACED, "the cluster was recreated or restored");
        }
        if (stream.wasFirst()) {
            draft = null; // the new stream repeats that revision
            readHead();
        }
        for (Wire.KVEvent event : message.events) {
            busy = true;
            long revision = event.kv.modRevision;
            if (revision > complete) {
                completeUpTo(revision - 1);
                KeyTree tree = (draft != null ? draft : newest.state).tree;
                KeyValue entry = new KeyValue(event.kv);
                boolean deleted = event.type == Wire.KVEventType.DELETE;
                draft = new KeyState(deleted ? KeyTree.remove(tree, entry.key()) : KeyTree.put(tree, entry), revision);
            }
        }
        completeUpTo(message.revision);
        return confirm();
    }

    private void readHead() {
        asked = Time.now();
        busy = false;
        head = caller.call(new Wire.RangeRequest()
                        .span(span.wire)
                        .limit(1)
                        .keysOnly(true)
                        .skipCount(true))
                .revision;
    }

    private Version confirm() {
        if (complete >= head) {
            if (!busy) { // an idle stream has no backlog
                asked = Time.now();
            }
            confirmed = asked;
            following = true;
        }
        newest.confirmed = confirmed;
        return newest;
    }

    private void completeUpTo(long revision) {
        complete = Math.max(complete, revision);
        if (draft != null && draft.revision() <= revision) {
            newest = new Version(draft);
            draft = null;
        }
    }

    @Override
    public void close() {
        stream.close();
    }
}
