package io.github.conclavehq.conclave.internal.wire;

import com.fasterxml.jackson.core.JsonParser;
import java.io.IOException;
import java.util.Map;
import java.util.regex.Pattern;

/** Tells the readers of other languages that a job's body is text, although it looks like JSON. */
public final class BodyFormat {
    public static final String HEADER = "conclave-format";

    private static final Pattern EMPTY_OR_SCALAR =
            Pattern.compile("|[ \\t\\n\\r]*(-?(0|[1-9]\\d*)(\\.\\d+)?([eE][+-]?\\d+)?|true|false|null)[ \\t\\n\\r]*");

    private BodyFormat() {}

    /** Marks a string that a reader of JSON would change or reject, but no serialized object, array or string. */
    public static Map<String, String> headers(String body) {
        boolean marked = body.startsWith("{") || body.startsWith("[")
                ? !isJson(body)
                : EMPTY_OR_SCALAR.matcher(body).matches();
        return marked ? Map.of(HEADER, "string") : Map.of();
    }

    private static boolean isJson(String text) {
        try (JsonParser in = Json.FACTORY.createParser(text)) {
            in.nextToken();
            return in.skipChildren().nextToken() == null;
        } catch (IOException e) {
            return false;
        }
    }
}
