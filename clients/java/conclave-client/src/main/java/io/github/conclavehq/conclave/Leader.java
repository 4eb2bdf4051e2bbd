package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** The leader of an election, with the token of its term, its value, and the identity of its client. */
public record Leader(long token, String value, String identity) {
    static Optional<Leader> of(Wire.@Nullable Leader leader) {
        return Optional.ofNullable(leader)
                .map(found -> new Leader(
                        found.term, Values.text(found.value), found.card == null ? "" : found.card.identity));
    }
}
