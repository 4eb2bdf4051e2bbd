package io.github.conclavehq.conclave.internal.call;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.wire.Request;

/** Makes the application's calls, with its timeout. */
public record Caller(Rpc rpc, double timeoutMs) {
    public <O> O call(Request<O> request) {
        return new Call<>(rpc, request).timeout(timeoutMs).run();
    }

    /** Makes a call whose errors name their subject. */
    public <O> O call(Object subject, Request<O> request) {
        try {
            return call(request);
        } catch (ConclaveException e) {
            throw Errors.about(e, subject);
        }
    }
}
