package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.internal.util.Log;
import io.github.conclavehq.conclave.internal.util.Threads;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.lang.management.ManagementFactory;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Ends the process for exitOnLoss. */
public final class Exit {
    private static final int CODE = 4;

    private Exit() {}

    /** Warns if a long loop can delay the halt, as it can with the collector that the JVM chooses on one CPU. */
    public static void prepare(Log log) {
        try {
            var options = ManagementFactory.getPlatformMXBean(com.sun.management.HotSpotDiagnosticMXBean.class);
            if (options.getVMOption("UseCountedLoopSafepoints").getValue().equals("false")) {
                log.warn("a long loop can delay exitOnLoss; start the JVM with"
                        + " -XX:+UseCountedLoopSafepoints -XX:LoopStripMiningIter=1000");
            }
        } catch (RuntimeException | LinkageError e) {
            log.debug("cannot read the JVM's options: " + e); // it is another JVM, or lacks the module
        }
    }

    /** Writes the reason to standard error, for which it waits at most a given time, and halts. */
    static void now(String reason, double waitMs) {
        try {
            FutureTask<Boolean> written = new FutureTask<>(() -> {
                byte[] line = ("conclave: exiting, because " + reason + "\n").getBytes(StandardCharsets.UTF_8);
                new FileOutputStream(FileDescriptor.err).write(line); // the application may hold System.err's lock
                return true;
            });
            Threads.daemons("conclave-exit").newThread(written).start();
            written.get((long) (waitMs * 1e6), TimeUnit.NANOSECONDS);
        } catch (InterruptedException | ExecutionException | TimeoutException e) {
            // The exit must not depend on standard error.
        } finally {
            Runtime.getRuntime().halt(CODE);
        }
    }
}
