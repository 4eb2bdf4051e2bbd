package io.github.conclavehq.conclave.internal.registry;

import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Certificates;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.BiConsumer;
import javax.net.ssl.HttpsURLConnection;
import org.jspecify.annotations.Nullable;

/** Runs the health check of a registration until that ends, with a thread for each call. A hung one is not repeated. */
public final class HealthMonitor {
    private static final int FAILURES_UNTIL_DOWN = 2;

    /** Aborts when the registration ends. */
    private final Signal stop;

    /** Is told whether the instance is healthy, and the problem if it is not. */
    private final BiConsumer<Boolean, String> report;

    private final Check check;
    private final long everyMs;
    private final Threads threads;
    private volatile @Nullable Thread caller;
    private int failures;

    /** A check, which fails by throwing. */
    public interface Check {
        void run(Duration timeout) throws Exception;
    }

    public HealthMonitor(Threads threads, Signal stop, BiConsumer<Boolean, String> report, Check check, long everyMs) {
        this.stop = stop;
        this.report = report;
        this.check = check;
        this.everyMs = everyMs;
        this.threads = threads;
    }

    public static Check http(URI url, @Nullable Certificates tls) {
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

    public void start() {
        begin();
        stop.listen(reason -> interrupt());
    }

    private void interrupt() {
        Thread last = caller;
        if (last != null && last.isAlive()) {
            threads.run(last::interrupt); // it can close a channel of the application, and so block
        }
    }

    private void begin() {
        if (stop.aborted()) {
            return;
        }
        CompletableFuture<String> problem = new CompletableFuture<>();
        double began = Time.ms();
        Thread last = caller;
        boolean hung = last != null && last.isAlive();
        if (!hung) {
            Thread thread = Threads.daemons("conclave-check").newThread(() -> problem.complete(call()));
            caller = thread;
            thread.start();
        }
        String late = "it has not returned within " + everyMs + " ms";
        Future<?> limit = threads.after(hung ? 0 : everyMs, () -> problem.complete(late));
        problem.thenAccept(found -> {
            Threads.cancel(limit);
            if (hung || Time.ms() - began >= everyMs) {
                interrupt();
                conclude(FAILURES_UNTIL_DOWN, late);
            } else {
                conclude(found.isEmpty() ? 0 : Math.min(failures + 1, FAILURES_UNTIL_DOWN), found);
            }
        });
    }

    private void conclude(int count, String problem) {
        failures = count;
        threads.queue(() -> {
            if (!stop.aborted() && (count == 0 || count == FAILURES_UNTIL_DOWN)) {
                report.accept(count == 0, problem);
            }
            threads.after(everyMs, this::begin);
        });
    }

    private String call() {
        try {
            check.run(Duration.ofMillis(everyMs));
            return "";
        } catch (Exception | Error e) {
            return e.toString();
        }
    }
}
