package io.github.conclavehq.conclave;

import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** The jobs that one call adds. It reports one operation for each queue, and has their headers. */
final class Sends {
    private final Rpc rpc;
    private final Map<String, Map<String, String>> headers = new HashMap<>();
    private final Map<String, Observed> operations = new LinkedHashMap<>();

    private Sends(Rpc rpc) {
        this.rpc = rpc;
    }

    static <T> T during(Rpc rpc, Function<Sends, T> call) {
        Sends sends = new Sends(rpc);
        try {
            T result = call.apply(sends);
            sends.operations.values().forEach(operation -> operation.end(ClientObserver.Outcome.OK, null));
            return result;
        } catch (RuntimeException | Error e) {
            sends.operations.values().forEach(operation -> operation.end(ClientObserver.Outcome.FAILED, e));
            throw e;
        }
    }

    /** Ends the operations of the queues that have no job in the branch that has run. */
    void skipAllBut(List<Wire.TxnOp> ran) {
        for (String queue : List.copyOf(operations.keySet())) {
            if (ran.stream().noneMatch(op -> op.enqueue != null && op.enqueue.queue.equals(queue))) {
                operations.remove(queue).end(ClientObserver.Outcome.SKIPPED, null);
            }
        }
    }

    Map<String, String> headers(String queue) {
        return headers.computeIfAbsent(queue, absent -> {
            Map<String, String> all = new HashMap<>();
            operations.put(queue, Observed.start(rpc, ClientObserver.Type.JOB_SEND, queue, "", null, all));
            all.putAll(rpc.config.jobHeaders().get());
            return all;
        });
    }
}
