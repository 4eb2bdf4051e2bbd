package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** The keys of a span at one revision. To follow them without a gap, watch from the next revision. */
public record Listing(List<KeyValue> entries, long revision) {
    /** Reads all pages at the revision of the first. */
    static Listing read(Caller caller, Span span) {
        List<KeyValue> entries = new ArrayList<>();
        long revision = 0;
        for (Wire.Span rest = span.wire; ; ) {
            Wire.RangeResponse page = caller.call(new Wire.RangeRequest()
                    .span(rest)
                    .revision(revision)
                    .limit(1000)
                    .skipCount(true));
            revision = revision == 0 ? page.revision : revision;
            page.kvs.forEach(entry -> entries.add(new KeyValue(entry)));
            if (!page.more || page.kvs.isEmpty()) {
                return new Listing(List.copyOf(entries), revision);
            }
            Wire.KeyValue last = page.kvs.get(page.kvs.size() - 1);
            if (last.keyBytes != null) {
                throw Errors.of(
                        Reason.INVALID_ARGUMENT, "cannot list beyond a key that is not UTF-8; select fewer keys");
            }
            String end = span.wire.end != null ? span.wire.end : endOf(span.wire.key);
            rest = new Wire.Span().key(last.key + "\0").end(end).fromKey(end == null ? Boolean.TRUE : null);
        }
    }

    /** Returns the first text after all that have a prefix, or null if there is none. */
    private static @Nullable String endOf(String prefix) {
        if (prefix.isEmpty()) {
            return null;
        }
        int last = prefix.codePointBefore(prefix.length());
        String head = prefix.substring(0, prefix.length() - Character.charCount(last));
        if (last == Character.MAX_CODE_POINT) {
            return endOf(head);
        }
        return head + Character.toString(last + 1 == Character.MIN_SURROGATE ? Character.MAX_SURROGATE + 1 : last + 1);
    }
}
