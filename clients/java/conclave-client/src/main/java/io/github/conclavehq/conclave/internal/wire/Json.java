package io.github.conclavehq.conclave.internal.wire;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonParseException;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.math.BigDecimal;
import java.time.DateTimeException;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneOffset;
import java.util.HashMap;
import java.util.Map;

/** The JSON forms of Protobuf's types. A reader begins at the first token of its value. */
public final class Json {
    public static final JsonFactory FACTORY = new JsonFactory();

    private Json() {}

    public static byte[] encode(Message message) {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream(256);
        try (JsonGenerator out = FACTORY.createGenerator(bytes)) {
            message.write(out);
        } catch (IOException e) {
            throw new IllegalArgumentException("cannot encode the request: " + e.getMessage(), e);
        }
        return bytes.toByteArray();
    }

    public static <O> O decode(Request<O> request, byte[] response) throws IOException {
        try (JsonParser in = FACTORY.createParser(response)) {
            in.nextToken();
            return request.response(in);
        } catch (IllegalArgumentException | ArithmeticException | DateTimeException e) {
            throw new IOException("the response has an invalid value", e);
        }
    }

    public static void beginObject(JsonParser in) throws IOException {
        if (!in.isExpectedStartObjectToken()) {
            throw new JsonParseException(in, "expected an object");
        }
    }

    public static void beginArray(JsonParser in) throws IOException {
        if (!in.isExpectedStartArrayToken()) {
            throw new JsonParseException(in, "expected an array");
        }
    }

    /** Moves to the value of the next field that is not null, and reports whether there is one. */
    public static boolean nextField(JsonParser in) throws IOException {
        while (in.nextToken() == JsonToken.FIELD_NAME) {
            if (in.nextToken() != JsonToken.VALUE_NULL) {
                return true;
            }
        }
        return false;
    }

    public static boolean nextItem(JsonParser in) throws IOException {
        return in.nextToken() != JsonToken.END_ARRAY;
    }

    public static String readString(JsonParser in) throws IOException {
        if (!in.currentToken().isScalarValue()) {
            throw new JsonParseException(in, "expected a string or a number");
        }
        return in.getText();
    }

    static long readLong(JsonParser in) throws IOException {
        return Long.parseLong(in.getText());
    }

    static long readUnsigned(JsonParser in) throws IOException {
        return Long.parseUnsignedLong(in.getText());
    }

    static Duration readDuration(JsonParser in) throws IOException {
        return Duration.parse("PT" + in.getText());
    }

    /** Nodes send UTC. {@link Instant#parse} would take most of the time for decoding a job. */
    public static Instant readInstant(JsonParser in) throws IOException {
        String text = in.getText();
        int end = text.length() - 1;
        if (end < 19 || end > 29 || text.charAt(end) != 'Z') {
            return Instant.parse(text);
        }
        int nanos = end == 19 ? 0 : number(text, 20, end) * (int) Math.pow(10, 29 - end);
        return LocalDate.of(number(text, 0, 4), number(text, 5, 7), number(text, 8, 10))
                .atTime(number(text, 11, 13), number(text, 14, 16), number(text, 17, 19), nanos)
                .toInstant(ZoneOffset.UTC);
    }

    private static int number(String text, int start, int end) {
        return Integer.parseInt(text, start, end, 10);
    }

    static Map<String, String> readMap(JsonParser in) throws IOException {
        Map<String, String> map = new HashMap<>();
        for (beginObject(in); nextField(in); ) {
            map.put(in.currentName(), readString(in));
        }
        return map;
    }

    static void writeLong(JsonGenerator out, long value) throws IOException {
        out.writeString(Long.toString(value));
    }

    static void writeUnsigned(JsonGenerator out, long value) throws IOException {
        out.writeString(Long.toUnsignedString(value));
    }

    static void writeDuration(JsonGenerator out, Duration value) throws IOException {
        out.writeString(
                BigDecimal.valueOf(value.plusNanos(999_999).toMillis(), 3).toPlainString() + "s");
    }

    static void writeInstant(JsonGenerator out, Instant value) throws IOException {
        out.writeString(value.toString());
    }

    static void writeMap(JsonGenerator out, Map<String, String> map) throws IOException {
        out.writeStartObject();
        for (Map.Entry<String, String> entry : map.entrySet()) {
            out.writeStringField(entry.getKey(), entry.getValue());
        }
        out.writeEndObject();
    }
}
