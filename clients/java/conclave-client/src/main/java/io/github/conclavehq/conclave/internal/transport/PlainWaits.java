package io.github.conclavehq.conclave.internal.transport;

import com.sun.management.UnixOperatingSystemMXBean;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.wire.Request;
import java.lang.management.ManagementFactory;
import java.util.concurrent.Semaphore;

/** Limits the waits and streams that have a connection of their own, so that the process keeps half its descriptors. */
public final class PlainWaits {
    /** How long such a wait may be silent. Proxies count a longer silence as a failure of the node. */
    static final double RESEND_MS = 10_000;

    /** Is loaded at the first use, because most processes have pipelines. */
    private static final class Limit {
        static final int MAX = ManagementFactory.getOperatingSystemMXBean() instanceof UnixOperatingSystemMXBean unix
                ? (int) Math.min(unix.getMaxFileDescriptorCount() / 2, Integer.MAX_VALUE)
                : 4096;
        static final Semaphore FREE = new Semaphore(MAX);
    }

    private PlainWaits() {}

    /** Counts a request until {@link #leave}, so that it keeps its place between attempts. */
    static void enter(Request<?> request) throws Failure {
        if (request.waitsPlainly.get()) {
            return;
        }
        if (!Limit.FREE.tryAcquire()) {
            String message = Limit.MAX + " waits and watches have a connection each, because a proxy does not pass the"
                    + " Upgrade header; let it pass that header, or raise the limit of open files";
            throw new Failure(Errors.of(Reason.TOO_MANY, message));
        }
        request.waitsPlainly.set(true);
    }

    public static void leave(Request<?> request) {
        if (request.waitsPlainly.getAndSet(false)) {
            Limit.FREE.release();
        }
    }
}
