package io.github.conclavehq.conclave;

import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import javax.net.ssl.HttpsURLConnection;
import org.jspecify.annotations.Nullable;

/** Runs the health check of a registration until that ends. A call that hangs is not repeated. */
record HealthMonitor(Registration registration, HealthCheck check, long everyMs) implements Runnable {
    private static final int FAILURES_UNTIL_DOWN = 2;

    static HealthCheck http(URI url, @Nullable Certificates tls) {
        Args.require(
                url.getHost() != null && String.valueOf(url.getScheme()).matches("https?"),
                url + " is not an http or https URL");
        return timeout -> {
            HttpURLConnection connection = (HttpURLConnection) url.toURL().openConnection(Proxy.NO_PROXY);
            try {
                if (tls != null) {
                    ((HttpsURLConnection) connection)
                            .setSSLSocketFactory(tls.get().getSocketFactory());
                }
                connection.setRequestProperty("Connection", "close");
                connection.setConnectTimeout((int) timeout.toMillis());
                connection.setReadTimeout((int) timeout.toMillis());
                int status = connection.getResponseCode();
                if (status < 200 || status >= 400) {
                    throw new IOException(url.getPath() + " returned " + status);
                }
            } finally {
                connection.disconnect();
            }
        };
    }

    @Override
    public void run() {
        Signal stop = registration.stop;
        Thread caller = null;
        for (int failures = 0; !stop.aborted(); stop.pause(everyMs)) {
            CompletableFuture<String> problem = new CompletableFuture<>();
            double began = Time.ms();
            if (caller == null || !caller.isAlive()) {
                caller = Threads.daemons("conclave-check").newThread(() -> problem.complete(call()));
                caller.start();
                stop.await(problem, everyMs);
            }
            if (!problem.isDone() || Time.ms() - began >= everyMs) {
                problem.obtrudeValue(": it has not returned within " + everyMs + " ms");
                failures = FAILURES_UNTIL_DOWN;
                caller.interrupt();
            } else {
                failures = problem.join().isEmpty() ? 0 : Math.min(failures + 1, FAILURES_UNTIL_DOWN);
            }
            if (!stop.aborted() && (failures == 0 || failures == FAILURES_UNTIL_DOWN)) {
                registration.reportHealth(
                        failures == 0 ? Instance.Status.SERVING : Instance.Status.DOWN, problem.join());
            }
        }
    }

    private String call() {
        try {
            check.run(Duration.ofMillis(everyMs));
            return "";
        } catch (Exception | Error e) {
            return ": " + e;
        }
    }
}
