package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Checks the order of the packages that internal/package-info.java describes. */
class LayersTest {
    private static final Path SOURCES = Path.of("src/main/java/io/github/conclavehq/conclave");
    /** The lowest is first. The API's package has the empty name. */
    private static final List<String> ORDER = List.of(
            "internal.util",
            "internal.wire",
            "internal.error",
            "internal.transport",
            "internal.call",
            "internal.session",
            "internal.queue",
            "internal.registry",
            "",
            "otel",
            "sql");

    private static final Pattern REFERENCE =
            Pattern.compile("io\\.github\\.conclavehq\\.conclave\\.(?:([a-z.]+)\\.)?([A-Z]\\w*)");

    @Test
    void eachPackageUsesOnlyLowerOnes() throws IOException {
        List<String> upward = new ArrayList<>();
        int references = 0;
        for (Path file : sources()) {
            int own = layer(SOURCES.relativize(file.getParent()).toString().replace('/', '.'));
            for (Matcher found = REFERENCE.matcher(Files.readString(file)); found.find(); references++) {
                String used = found.group(1) == null ? "" : found.group(1);
                boolean isError = used.isEmpty() && found.group(2).matches("Reason|\\w+Exception");
                if (layer(used) > own && !isError) {
                    upward.add(file.getFileName() + " uses " + found.group());
                }
            }
        }
        assertTrue(references > 100, "the test has found only " + references + " references");
        assertEquals(List.of(), upward);
    }

    private static int layer(String name) {
        assertTrue(ORDER.contains(name), "add the package " + name + " to ORDER");
        return ORDER.indexOf(name);
    }

    private static List<Path> sources() throws IOException {
        try (Stream<Path> all = Files.walk(SOURCES)) {
            return all.filter(path -> path.getFileName().toString().matches("[A-Z]\\w*\\.java"))
                    .toList();
        }
    }
}
