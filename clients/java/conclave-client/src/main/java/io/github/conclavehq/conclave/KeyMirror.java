package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.call.Follower;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.KeyTree;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Loads the keys with a prefix, and follows them in one history until an error. One thread at a time uses it. */
final class KeyMirror implements AutoCloseable {
    private static final Duration PROGRESS = Duration.ofSeconds(2);
    private static final double SILENCE_MS = 3.0 * PROGRESS.toMillis();

    private final Caller caller;
    private final Span span;
    private final Follower<Wire.WatchResponse> stream;
    private long history;
    private KeyState state = new KeyState(null, 0);
    /** All changes up to this revision are in the state. Before the load, the stream begins now. */
    private long complete = -1;
    /** The state with the part of a revision that has arrived. */
    private @Nullable KeyState draft;
    /** The revision that the stream must reach to be current. */
    private long head;

    private volatile @Nullable Time heard;

    KeyMirror(Caller caller, Span span, Signal signal) {
        this.caller = caller;
        this.span = span;
        stream = new Follower<>(caller.rpc(), this::request, signal, SILENCE_MS);
        stream.onBreak(() -> heard = null);
    }

    private Request<Wire.WatchResponse> request() {
        return new Wire.WatchRequest()
                .span(span.wire)
                .startRevision(complete + 1)
                .progressEvery(PROGRESS);
    }

    /** Reads the clock, and reports whether the stream stands and has caught up. Any thread may call it. */
    boolean isCurrent() {
        Time last = heard;
        return last != null && last.ageMs() < SILENCE_MS;
    }

    /** The stream names the history before any key is read, so that it detects every later replacement. */
    KeyState load() {
        history = stream.next().historyId;
        Listing listing = Listing.read(caller, span);
        KeyTree tree = null;
        for (KeyValue entry : listing.entries()) {
            tree = KeyTree.put(tree, entry);
        }
        complete = listing.revision();
        state = new KeyState(tree, complete);
        return state;
    }

    /** Records that the loaded state has been published. */
    void markCurrent() {
        heard = Time.now();
    }

    /** Waits for a message, and passes on the state after each revision that it completes. */
    void advance(Consumer<KeyState> publish) {
        Wire.WatchResponse message = stream.next();
        Time received = Time.now();
        if (message.historyId != 0 && message.historyId != history) {
            throw Errors.of(Reason.CLUSTER_REPLACED, "the cluster was recreated or restored");
        }
        if (stream.wasFirst()) {
            draft = null; // the new stream repeats that revision
            head = caller.call(new Wire.RangeRequest()
                            .span(span.wire)
                            .limit(1)
                            .keysOnly(true)
                            .skipCount(true))
                    .revision;
        }
        for (Wire.KVEvent event : message.events) {
            long revision = event.kv.modRevision;
            if (revision > complete) {
                completeUpTo(revision - 1, publish);
                KeyTree tree = (draft != null ? draft : state).tree;
                KeyValue entry = new KeyValue(event.kv);
                boolean deleted = event.type == Wire.KVEventType.DELETE;
                draft = new KeyState(deleted ? KeyTree.remove(tree, entry.key()) : KeyTree.put(tree, entry), revision);
            }
        }
        completeUpTo(message.revision, publish);
        heard = message.revision >= head ? received : null;
    }

    private void completeUpTo(long revision, Consumer<KeyState> publish) {
        complete = Math.max(complete, revision);
        if (draft != null && draft.revision() <= revision) {
            state = draft;
            draft = null;
            publish.accept(state);
        }
    }

    @Override
    public void close() {
        stream.close();
    }
}
