package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import org.jspecify.annotations.Nullable;

/** A condition of a transaction. A missing key has the version and the revisions 0, and fails any test of its value. */
public final class Compare {
    final Wire.Compare wire;

    /** The relation between an attribute of the key and the given value. */
    public enum Is {
        EQUAL,
        NOT_EQUAL,
        GREATER,
        LESS
    }

    private Compare(Span span, Wire.CompareTarget target, Is relation, long number, Wire.@Nullable Value value) {
        wire = new Wire.Compare()
                .span(span.wire)
                .target(target)
                .operator(Wire.CompareOperator.valueOf(relation.name()))
                .number(number)
                .value(value);
    }

    /** Is true if the key exists. */
    public static Compare exists(String key) {
        return version(key, Is.GREATER, 0);
    }

    /** Is true if the key does not exist. */
    public static Compare missing(String key) {
        return version(key, Is.EQUAL, 0);
    }

    /** Is true if no key of a span exists. */
    public static Compare empty(Span span) {
        return new Compare(span, Wire.CompareTarget.VERSION, Is.EQUAL, 0, null);
    }

    /** Compares the value. */
    public static Compare value(String key, Is relation, String value) {
        return new Compare(Span.key(key), Wire.CompareTarget.VALUE, relation, 0, Values.of(value));
    }

    /** Compares the number of writes since the key was created. */
    public static Compare version(String key, Is relation, long version) {
        return new Compare(Span.key(key), Wire.CompareTarget.VERSION, relation, version, null);
    }

    /** Compares the revision of the last write. */
    public static Compare modRevision(String key, Is relation, long revision) {
        return new Compare(Span.key(key), Wire.CompareTarget.MOD_REVISION, relation, revision, null);
    }
}
