package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.fasterxml.jackson.core.JsonParser;
import io.github.conclavehq.conclave.internal.wire.Json;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class JsonTest {
    @Test
    void timesAreReadInEachPrecision() throws IOException {
        for (String end : List.of("Z", ".5Z", ".012Z", ".000345Z", ".999999999Z", "+02:00")) {
            String text = "2028-02-29T23:59:07" + end;
            try (JsonParser in = Json.FACTORY.createParser('"' + text + '"')) {
                in.nextToken();
                assertEquals(Instant.parse(text), Json.readInstant(in));
            }
        }
    }

    @Test
    void ambiguousTextIsMarked() {
        for (String body : List.of("", "7", " -1.10e3\n", "true", "null", "[urgent] x", "{", "[1] 2", "[NaN]")) {
            assertEquals(Map.of("conclave-format", "string"), NewJob.of(body).toWire("q", Map.of()).headers, body);
        }
        for (String body : List.of("x", "007", "1.", " ", " [x", "\"x", "\"7\"", "{\"a\": 1}", "[1]")) {
            assertEquals(Map.of(), NewJob.of(body).toWire("q", Map.of()).headers, body);
        }
        assertEquals(Map.of(), NewJob.of(new byte[] {'7'}).toWire("q", Map.of()).headers);
    }
}
