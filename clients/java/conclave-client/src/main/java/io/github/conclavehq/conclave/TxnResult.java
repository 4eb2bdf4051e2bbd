package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The result of a transaction. An index is that of an operation in the branch that ran. */
public final class TxnResult {
    private final Wire.TxnResponse wire;

    TxnResult(Wire.TxnResponse wire) {
        this.wire = wire;
    }

    /** Reports whether all conditions were true. */
    public boolean succeeded() {
        return wire.succeeded;
    }

    /** Returns the revision of the commit. */
    public long revision() {
        return wire.revision;
    }

    /** Returns the keys that an {@link Op#get} has read. It fails if they exceed the size of a response. */
    public List<KeyValue> entries(int index) {
        Wire.RangeResponse range = expect(wire.responses.get(index).range, "get");
        if (range.more) {
            throw Errors.of(Reason.TOO_LARGE, "the keys exceed the size of a response; select fewer");
        }
        return range.kvs.stream().map(KeyValue::new).toList();
    }

    /** Returns the job of an {@link Op#enqueue}. */
    public Enqueued enqueued(int index) {
        return Enqueued.of(expect(wire.responses.get(index).enqueue, "enqueue"));
    }

    private static <T> T expect(@Nullable T response, String kind) {
        Args.require(response != null, "the operation at this index is no " + kind);
        return response;
    }
}
