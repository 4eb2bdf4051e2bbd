package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.registry.HealthMonitor;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Certificates;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;

/** Tests whether an instance can serve. It fails by throwing. */
@FunctionalInterface
public interface HealthCheck {
    /** Runs the check. Its thread is interrupted after the timeout. */
    void run(Duration timeout) throws Exception;

    /** Returns a check that requires a status below 400 from an http or https URL. */
    static HealthCheck http(URI url) {
        return HealthMonitor.http(url, null)::run;
    }

    /** Like {@link #http(URI)}, for a server whose certificate is from a CA in a PEM file. */
    static HealthCheck https(URI url, Path caFile) {
        Args.require("https".equals(url.getScheme()), "a CA requires an https URL, not " + url);
        System.Logger logger = System.getLogger(HealthCheck.class.getPackageName());
        return HealthMonitor.http(
                        url,
                        new Certificates(
                                caFile, null, null, problem -> logger.log(System.Logger.Level.WARNING, problem)))::run;
    }
}
