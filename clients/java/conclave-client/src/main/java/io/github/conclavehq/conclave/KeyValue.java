package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.nio.charset.StandardCharsets;

/** One version of a key. */
public final class KeyValue {
    private final Wire.KeyValue wire;

    KeyValue(Wire.KeyValue wire) {
        this.wire = wire;
    }

    /** Returns the key. Bytes that are not UTF-8 are replaced. */
    public String key() {
        return wire.keyBytes == null ? wire.key : new String(wire.keyBytes, StandardCharsets.UTF_8);
    }

    /** Returns the value as UTF-8 text. */
    public String text() {
        return Values.text(wire.value);
    }

    /** Returns a copy of the value. */
    public byte[] bytes() {
        return Values.bytes(wire.value);
    }

    /** Returns the revision of this version. */
    public long modRevision() {
        return wire.modRevision;
    }

    /** Returns the number of writes since the key was created. */
    public long version() {
        return wire.version;
    }

    /** Returns the lease with which the key ends, or 0. */
    public long leaseId() {
        return wire.leaseId;
    }

    @Override
    public String toString() {
        return key() + "@" + modRevision();
    }
}
