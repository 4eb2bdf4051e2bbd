package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.Objects;

/** Selects keys. */
public final class Span {
    final Wire.Span wire;

    private Span(Wire.Span wire) {
        this.wire = wire;
    }

    /** Selects one key. */
    public static Span key(String key) {
        return new Span(new Wire.Span().key(Args.name("the key", key)));
    }

    /** Selects all keys with a prefix, which may be empty. */
    public static Span prefix(String prefix) {
        return new Span(new Wire.Span().key(Objects.requireNonNull(prefix)).prefix(true));
    }

    /** Selects the keys from one on, and before another, in the order of their bytes. */
    public static Span range(String from, String end) {
        return new Span(new Wire.Span().key(Args.name("the first key", from)).end(Args.name("the end", end)));
    }
}
