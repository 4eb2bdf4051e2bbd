package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** The position of a watch on keys, from which it resumes. */
final class KeyWatch {
    /** Progress messages detect a silent node, and keep the position of an idle watch ahead of compaction. */
    private static final Duration PROGRESS = Duration.ofSeconds(5);

    private final Span span;
    private long startRevision;
    private long history;
    /** A large revision spans several messages. A new stream repeats the part that was already delivered. */
    private long current;

    private int delivered;
    private int skip;

    private KeyWatch(Span span, long startRevision) {
        this.span = span;
        this.startRevision = startRevision;
    }

    static Watch<WatchEvent> open(Caller caller, Span span, long fromRevision) {
        Args.require(fromRevision >= 0, "a revision must not be negative");
        KeyWatch position = new KeyWatch(span, fromRevision);
        return Watch.of(caller.rpc(), position::request, 3.0 * PROGRESS.toMillis(), position::events)
                .open(caller);
    }

    private Request<Wire.WatchResponse> request() {
        skip = delivered;
        return new Wire.WatchRequest()
                .span(span.wire)
                .startRevision(startRevision)
                .progressEvery(PROGRESS);
    }

    private List<WatchEvent> events(Wire.WatchResponse message) {
        history = history == 0 ? message.historyId : history;
        if (message.historyId != 0 && message.historyId != history) {
            throw Errors.of(
                    Reason.CLUSTER_REPLACED,
                    "the cluster was recreated or restored, so changes may be missing; read the current state again");
        }
        List<WatchEvent> events = new ArrayList<>();
        for (Wire.KVEvent event : message.events) {
            if (event.kv.modRevision != current) {
                current = event.kv.modRevision;
                delivered = 0;
                skip = 0;
            }
            if (skip > 0) {
                skip--;
                continue;
            }
            delivered++;
            KeyValue entry = new KeyValue(event.kv);
            boolean deleted = event.type == Wire.KVEventType.DELETE;
            events.add(new WatchEvent(entry.key(), current, deleted ? Optional.empty() : Optional.of(entry)));
        }
        startRevision = Math.max(startRevision, message.revision + 1);
        if (message.revision >= current) {
            delivered = 0;
        }
        return events;
    }
}
