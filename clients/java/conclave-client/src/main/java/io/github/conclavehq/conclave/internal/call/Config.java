package io.github.conclavehq.conclave.internal.call;

import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.transport.Endpoint;
import io.github.conclavehq.conclave.internal.util.Args;
import java.net.URI;
import java.net.URISyntaxException;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;
import org.jspecify.annotations.Nullable;

/** The validated settings of a client. A grace period of 0 is none. */
public record Config(
        List<URI> endpoints,
        Supplier<SSLContext> tls,
        String namespace,
        Credentials.@Nullable Login login,
        String identity,
        double timeoutMs,
        long ttlMs,
        long graceMs,
        boolean exitOnLoss,
        boolean interruptOnLoss,
        Supplier<Map<String, String>> jobHeaders,
        @Nullable Observer observer) {
    /** The application's observer, as the internal packages see it. */
    public interface Observer {
        /** Is called for each new session, with the signal that aborts at its end. */
        void sessionOpened(Rpc rpc, Signal lifetime);
    }

    public static List<URI> parseEndpoints(String list, boolean secure) {
        List<URI> all = Arrays.stream(list.split(","))
                .map(String::strip)
                .filter(text -> !text.isEmpty())
                .map(text -> parseEndpoint(text, secure))
                .distinct()
                .toList();
        Args.require(!all.isEmpty(), "no endpoints; specify one such as http://127.0.0.1:7400");
        return all;
    }

    private static URI parseEndpoint(String text, boolean secure) {
        Args.require(!text.contains("@"), "an endpoint must not contain credentials; set the user instead");
        String problem = "endpoint \"" + text + "\" is not a URL such as http://127.0.0.1:7400";
        try {
            URI uri = new URI(text.contains("://") ? text : (secure ? "https://" : "http://") + text);
            Args.require(Endpoint.address(uri) != null && uri.getQuery() == null, problem);
            Args.require(uri.getScheme().matches("https?") && uri.getPath().matches("/*"), problem);
            Args.require(!secure || uri.getScheme().equals("https"), "the TLS settings require https://, not " + text);
            return new URI(uri.getScheme() + "://" + uri.getRawAuthority());
        } catch (URISyntaxException e) {
            throw new IllegalArgumentException(problem, e);
        }
    }

    public static SSLContext defaultTls() {
        try {
            return SSLContext.getDefault();
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("the JVM's default TLS settings are invalid", e);
        }
    }
}
