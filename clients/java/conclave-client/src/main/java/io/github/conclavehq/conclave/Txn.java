package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/** Builds a transaction, which evaluates its conditions and runs one of two lists of operations in one commit. */
public final class Txn {
    private final Caller caller;
    private final List<Guard> guards = new ArrayList<>();
    private final List<Compare> compares = new ArrayList<>();
    private final List<Op> success = new ArrayList<>();
    private final List<Op> failure = new ArrayList<>();

    Txn(Caller caller) {
        this.caller = caller;
    }

    /** Makes the whole transaction fail unless some grants are current. */
    public Txn guard(Guard... more) {
        guards.addAll(List.of(more));
        return this;
    }

    /** Adds conditions. */
    public Txn when(Compare... conditions) {
        compares.addAll(List.of(conditions));
        return this;
    }

    /** Adds operations that run if all conditions are true. */
    public Txn then(Op... ops) {
        success.addAll(List.of(ops));
        return this;
    }

    /** Adds operations that run if a condition is false. */
    public Txn otherwise(Op... ops) {
        failure.addAll(List.of(ops));
        return this;
    }

    /**
     * Sends the transaction.
     *
     * @throws LostException if a guard has failed, or a grant that it releases or acks has ended
     * @throws OutcomeUnknownException if it may or may not have been committed
     */
    public TxnResult commit() {
        return Sends.during(caller.rpc(), this::commit);
    }

    private TxnResult commit(Sends sends) {
        Rpc rpc = caller.rpc();
        List<Grant> ending = Stream.concat(success.stream(), failure.stream())
                .map(op -> op.ends)
                .filter(Objects::nonNull)
                .distinct()
                .toList();
        for (Grant grant : ending) {
            Args.require(grant.state.lease.rpc == rpc, grant + " belongs to another client");
            grant.state.checkHeld();
        }
        Stream<Guard> fences = ending.stream().filter(Tenure.class::isInstance).map(Grant::guard);
        Wire.TxnRequest request = new Wire.TxnRequest()
                .guards(Guard.toWire(Stream.concat(guards.stream(), fences).toArray(Guard[]::new)))
                .compares(compares.stream().map(compare -> compare.wire).toList())
                .success(success.stream().map(op -> op.wire.apply(sends)).toList())
                .failure(failure.stream().map(op -> op.wire.apply(sends)).toList());
        List<Grant> begun = new ArrayList<>();
        List<Op> ran = List.of();
        try {
            ending.forEach(grant -> begin(grant, begun));
            Wire.TxnResponse response = caller.call(request);
            ran = response.succeeded ? success : failure;
            sends.skipBranch(request, response.succeeded);
            return new TxnResult(response);
        } finally {
            for (Grant grant : begun) {
                finish(grant, ran.stream().anyMatch(op -> op.ends == grant));
            }
        }
    }

    private static void begin(Grant grant, List<Grant> begun) {
        if (grant instanceof Tenure tenure) {
            if (!tenure.end()) {
                throw Errors.copy(Errors.RELEASED);
            }
        } else {
            grant.state.beginAck();
        }
        begun.add(grant);
    }

    private static void finish(Grant grant, boolean applied) {
        if (!(grant instanceof Tenure tenure)) {
            grant.state.endAck(applied);
        } else if (applied) {
            tenure.releasedByTxn();
        } else if (tenure.needsRelease()) {
            tenure.releaseInBackground();
        }
    }
}
