package io.github.conclavehq.conclave.boot;

import io.github.conclavehq.conclave.spring.Locked;
import org.springframework.resilience.annotation.Retryable;

/** Only Boot 4 has this annotation, so only its profile compiles this class. */
class Retrying {
    @Locked("a")
    @Retryable
    public void run() {}
}
