package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** One operation of a transaction. */
public final class Op {
    final Function<Sends, Wire.TxnOp> wire;
    /** The grant that it releases or acks. */
    final @Nullable Grant ends;

    private Op(Function<Sends, Wire.TxnOp> wire, @Nullable Grant ends) {
        this.wire = wire;
        this.ends = ends;
    }

    private static Op of(Wire.TxnOp op) {
        return new Op(sends -> op, null);
    }

    private static Op put(String key, Wire.Value value, long leaseId) {
        return of(new Wire.TxnOp()
                .put(new Wire.PutRequest()
                        .key(Args.name("the key", key))
                        .value(value)
                        .leaseId(leaseId)));
    }

    /** Writes a key. */
    public static Op put(String key, String value) {
        return put(key, Values.of(value), 0);
    }

    /** Writes a key. */
    public static Op put(String key, byte[] value) {
        return put(key, Values.of(value), 0);
    }

    /** Writes a key that ends with a lease, from {@link Conclave#grantLease} or {@link Session#id}. */
    public static Op put(String key, String value, long leaseId) {
        return put(key, Values.of(value), leaseId);
    }

    /** Reads keys. */
    public static Op get(Span span) {
        return of(new Wire.TxnOp().range(new Wire.RangeRequest().span(span.wire)));
    }

    /** Deletes keys. */
    public static Op delete(Span span) {
        return of(new Wire.TxnOp().delete(new Wire.DeleteRequest().span(span.wire)));
    }

    /** Adds a job. */
    public static Op enqueue(String queue, NewJob job) {
        Args.name("the name of a queue", queue);
        return new Op(sends -> new Wire.TxnOp().enqueue(job.toRequest(queue, sends.headers(queue))), null);
    }

    /**
     * Releases a hold or resigns a term, which also guards both branches. The grant ends for the application before the
     * transaction is sent, and is released whatever its outcome.
     */
    public static Op release(Tenure tenure) {
        Args.require(!(tenure instanceof Partition), "only its member gives up a partition");
        Wire.TxnOp op = tenure instanceof Term
                ? new Wire.TxnOp()
                        .resign(new Wire.ResignRequest().name(tenure.name()).term(tenure.token()))
                : new Wire.TxnOp().releaseLocks(new Wire.ReleaseLocksRequest().holds(tenure.state.holdRefs()));
        return new Op(sends -> op, tenure);
    }

    /** Finishes a job with its result so far. If that takes effect, the outcome of its handler no longer matters. */
    public static Op ack(Job job) {
        return new Op(sends -> new Wire.TxnOp().ackJob(job.claim.ack()), job);
    }
}
