package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** The jobs that one call adds. It reports one operation for each job or batch. */
final class Sends {
    private final Rpc rpc;
    private final List<Observed> operations = new ArrayList<>();

    private Sends(Rpc rpc) {
        this.rpc = rpc;
    }

    static <T> T during(Rpc rpc, Function<Sends, T> call) {
        Sends sends = new Sends(rpc);
        try {
            T result = call.apply(sends);
            sends.operations.forEach(operation -> operation.end(ClientObserver.Outcome.OK, null));
            return result;
        } catch (RuntimeException | Error e) {
            sends.operations.forEach(operation -> operation.end(ClientObserver.Outcome.FAILED, e));
            throw e;
        }
    }

    /** Ends the operations of the branch that has not run. The success branch has the first operations. */
    void skipBranch(Wire.TxnRequest txn, boolean succeeded) {
        int split = (int) txn.success.stream().filter(op -> op.enqueue != null).count();
        List<Observed> skipped = operations.subList(succeeded ? split : 0, succeeded ? operations.size() : split);
        skipped.forEach(operation -> operation.end(ClientObserver.Outcome.SKIPPED, null));
    }

    /** Starts the operation of one more job or batch, and returns its headers. */
    Map<String, String> headers(String queue) {
        Map<String, String> all = new HashMap<>();
        operations.add(Observed.start(rpc, ClientObserver.Type.JOB_SEND, queue, "", null, all));
        all.putAll(rpc.config.jobHeaders().get());
        return all;
    }
}
