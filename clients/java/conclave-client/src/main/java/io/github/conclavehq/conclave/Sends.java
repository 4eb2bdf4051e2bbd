package io.github.conclavehq.conclave;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/** The jobs that one call adds. It reports one operation for each queue, and has their headers. */
final class Sends {
    private final Rpc rpc;
    private final Map<String, Map<String, String>> headers = new HashMap<>();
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

    Map<String, String> headers(String queue) {
        return headers.computeIfAbsent(queue, absent -> {
            Map<String, String> all = new HashMap<>();
            operations.add(Observed.start(rpc, ClientObserver.Type.JOB_SEND, queue, "", null, all));
            all.putAll(rpc.config.jobHeaders().get());
            return all;
        });
    }
}
