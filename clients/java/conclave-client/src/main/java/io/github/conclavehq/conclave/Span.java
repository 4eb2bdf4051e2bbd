package io.github.conclavehq.conclave;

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
}
