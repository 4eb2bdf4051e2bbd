package io.github.conclavehq.conclave;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.conclavehq.conclave.internal.call.Config;
import io.github.conclavehq.conclave.internal.transport.Endpoint;
import io.github.conclavehq.conclave.internal.util.Certificates;
import io.github.conclavehq.conclave.internal.wire.Values;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SettingsTest {
    private static void rejects(String text, Map<String, String> environment) {
        String message = assertThrows(
                        IllegalArgumentException.class,
                        () -> Conclave.builder().environment(environment).build())
                .getMessage();
        assertTrue(message.contains(text) && !message.contains("secret"), message);
    }

    @Test
    void endpointsAreNormalized() {
        assertEquals(
                List.of(URI.create("http://a:1"), URI.create("https://[::1]:2")),
                Config.parseEndpoints(" a:1, http://a:1/,,https://[::1]:2", false));
    }

    @Test
    void hostsNeedNotBeValidInAUri() {
        for (String host : List.of("shop_conclave", "node.1a")) {
            assertEquals(
                    InetSocketAddress.createUnresolved(host, 7400),
                    Endpoint.address(
                            Config.parseEndpoints(host + ":7400", false).get(0)));
        }
        assertEquals(InetSocketAddress.createUnresolved("::1", 443), Endpoint.address(URI.create("https://[::1]")));
    }

    @Test
    void byteOrderMarkIsIgnored(@TempDir Path dir) throws Exception {
        openssl(
                dir,
                "req",
                "-x509",
                "-subj",
                "/CN=test",
                "-newkey",
                "ed25519",
                "-nodes",
                "-keyout",
                "key",
                "-out",
                "pem");
        Path pem = Files.writeString(dir.resolve("pem"), "\ufeff" + Files.readString(dir.resolve("pem")));
        List<String> warnings = new ArrayList<>();
        assertEquals(
                "TLS",
                new Certificates(pem, pem, dir.resolve("key"), warnings::add)
                        .get()
                        .getProtocol());
        assertEquals(List.of(), warnings);
    }

    @Test
    void badVariablesAreExplained() {
        for (String endpoint : List.of("ftp://a", "http://a/path", "a:99999", "http://", "a b", "unix:///run/socket")) {
            rejects("is not a URL", Map.of("CONCLAVE_ENDPOINTS", endpoint));
        }
        rejects("no endpoints", Map.of("CONCLAVE_ENDPOINTS", ","));
        rejects("credentials", Map.of("CONCLAVE_ENDPOINTS", "http://ada:secret@a"));
        rejects("https://", Map.of("CONCLAVE_ENDPOINTS", "http://a", "CONCLAVE_INSECURE_TRANSPORT", "false"));
        rejects("CONCLAVE_PASSWORD", Map.of("CONCLAVE_USER", "ada"));
        rejects("cannot both", Map.of("CONCLAVE_USER", "ada:secret", "CONCLAVE_ID_TOKEN_FILE", "token"));
        rejects("CONCLAVE_KEY", Map.of("CONCLAVE_CERT", "cert.pem"));
        rejects("missing.pem", Map.of("CONCLAVE_CACERT", "missing.pem"));
    }

    @Test
    void aClosedPortIsUnavailable() throws IOException {
        try (Socket bound = new Socket()) {
            bound.bind(new InetSocketAddress("127.0.0.1", 0));
            ClientBuilder builder =
                    Conclave.builder().environment(Map.of()).endpoints("127.0.0.1:" + bound.getLocalPort());
            try (Conclave client = builder.timeout(Duration.ofMillis(300)).build()) {
                assertTrue(assertThrows(UnavailableException.class, () -> client.put("k", "v"))
                        .getMessage()
                        .contains("CONCLAVE_ENDPOINTS"));
            }
        }
    }

    @Test
    void textsAreClippedBetweenCharacters() {
        assertEquals("a€", Values.clip("a€€", 6));
        assertEquals("a b\n ", Values.clip("a\rb\n\ud83d", 100));
        assertEquals("🙂", Values.clip("🙂🙂", 7));
    }

    @Test
    void traditionalKeysAreReadAndMustMatch(@TempDir Path dir) throws Exception {
        for (List<String> kind : List.of(
                List.of("ecparam", "-genkey", "-name", "prime256v1"),
                List.of("genrsa", "-traditional"),
                List.of("genpkey", "-algorithm", "ed25519"))) {
            for (String name : List.of("a", "b")) {
                openssl(
                        dir,
                        Stream.concat(kind.stream(), Stream.of("-out", name + ".key"))
                                .toArray(String[]::new));
                openssl(dir, "req", "-x509", "-subj", "/CN=test", "-key", name + ".key", "-out", name + ".pem");
            }
            List<String> warnings = new ArrayList<>();
            Certificates files =
                    new Certificates(dir.resolve("a.pem"), dir.resolve("a.pem"), dir.resolve("a.key"), warnings::add);
            SSLContext first = files.get();
            Files.write(dir.resolve("a.key"), Files.readAllBytes(dir.resolve("b.key")));
            assertSame(first, files.get());
            assertEquals(1, warnings.size());
            Files.write(dir.resolve("a.pem"), Files.readAllBytes(dir.resolve("b.pem")));
            assertNotEquals(first, files.get());
        }
    }

    private static void openssl(Path dir, String... arguments) throws Exception {
        List<String> command =
                Stream.concat(Stream.of("openssl"), Stream.of(arguments)).toList();
        Process process = new ProcessBuilder(command)
                .directory(dir.toFile())
                .redirectErrorStream(true)
                .start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertEquals(0, process.waitFor(), output);
    }
}
