package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;

/** The limits of a queue, each of which is zero if it is not set, and the reason of its pause if it has one. */
public record QueueFlow(
        long maxRunning,
        long maxRunningPerLane,
        long rate,
        Duration ratePeriod,
        Duration jobTimeout,
        Duration retainDone,
        Duration expireDead,
        Optional<String> pause) {
    static QueueFlow of(Wire.QueueStats stats) {
        Wire.QueuePolicy policy = Objects.requireNonNullElse(stats.policy, new Wire.QueuePolicy());
        Wire.Rate rate = Objects.requireNonNullElse(policy.rate, new Wire.Rate());
        return new QueueFlow(
                policy.maxRunning,
                policy.maxRunningPerLane,
                rate.tokens,
                Objects.requireNonNullElse(rate.period, Duration.ofSeconds(rate.tokens == 0 ? 0 : 1)),
                Objects.requireNonNullElse(policy.jobTimeout, Duration.ZERO),
                Objects.requireNonNullElse(policy.retainDone, Duration.ZERO),
                Objects.requireNonNullElse(policy.expireDead, Duration.ZERO),
                Optional.ofNullable(stats.pause).map(pause -> pause.reason));
    }
}
