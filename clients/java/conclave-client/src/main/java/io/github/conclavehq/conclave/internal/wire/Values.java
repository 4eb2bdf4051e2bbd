package io.github.conclavehq.conclave.internal.wire;

import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/** Converts between the application's data and the API's values. */
public final class Values {
    private Values() {}

    public static Wire.Value of(String text) {
        return new Wire.Value().text(Objects.requireNonNull(text));
    }

    public static Wire.Value of(byte[] bytes) {
        return new Wire.Value().bytes(bytes.clone());
    }

    public static String text(Wire.@Nullable Value value) {
        return value != null && value.text != null ? value.text : new String(bytes(value), StandardCharsets.UTF_8);
    }

    public static byte[] bytes(Wire.@Nullable Value value) {
        if (value != null && value.text != null) {
            return value.text.getBytes(StandardCharsets.UTF_8);
        }
        return value == null || value.bytes == null ? new byte[0] : value.bytes.clone();
    }

    /** Shortens a text to a limit of the server, and replaces the characters that the server rejects. */
    public static String clip(String text, int maxBytes) {
        String printable =
                text.substring(0, Math.min(text.length(), maxBytes)).replaceAll("[\\p{Cc}\\p{Cs}&&[^\\n\\t]]", " ");
        CharBuffer chars = CharBuffer.wrap(printable);
        StandardCharsets.UTF_8.newEncoder().encode(chars, ByteBuffer.allocate(maxBytes), true);
        return printable.substring(0, chars.position());
    }
}
