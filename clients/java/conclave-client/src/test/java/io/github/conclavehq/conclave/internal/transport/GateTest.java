package io.github.conclavehq.conclave.internal.transport;

import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import org.junit.jupiter.api.Test;

class GateTest {
    @Test
    void aCallThatGivesUpFreesNoPlace() throws Failure {
        Gate gate = new Gate(1);
        Signal first = new Signal();
        gate.enter(first, 0);
        for (int i = 0; i < 2; i++) {
            Signal late = new Signal();
            assertTrue(assertThrows(Failure.class, () -> gate.enter(late, 10)).queued);
            late.abort(Errors.RELEASED);
        }
        first.abort(Errors.RELEASED);
        gate.enter(new Signal(), 0);
    }
}
