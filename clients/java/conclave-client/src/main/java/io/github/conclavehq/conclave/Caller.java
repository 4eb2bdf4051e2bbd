package io.github.conclavehq.conclave;

/** Makes the application's calls, with its timeout. */
record Caller(Rpc rpc, double timeoutMs) {
    <O> O call(Request<O> request) {
        return new Call<>(rpc, request).timeout(timeoutMs).run();
    }

    /** Makes a call whose errors name their subject. */
    <O> O call(Object subject, Request<O> request) {
        try {
            return call(request);
        } catch (ConclaveException e) {
            throw Errors.about(e, subject);
        }
    }
}
