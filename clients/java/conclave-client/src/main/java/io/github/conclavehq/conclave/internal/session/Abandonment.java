package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.internal.call.Call;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.concurrent.atomic.AtomicBoolean;

/** Ends the locks, terms and partitions of a session that cannot be revoked, as its expiry would (promise R14). */
public final class Abandonment {
    /** Set for a shared session, in which each hold and term counts as running code until it is released. */
    volatile boolean shared;

    private final Lease lease;
    private final AtomicBoolean started = new AtomicBoolean();

    Abandonment(Lease lease) {
        this.lease = lease;
    }

    /** Starts if the client has lost the session, and no code can run under it any more. */
    public void startIfDue() {
        if (lease.lost()
                && !lease.endedByServer()
                && lease.running.isEmpty()
                && (shared ? lease.unreleased.isEmpty() : lease.isClosed())) {
            start();
        }
    }

    /** Makes the call in the background, and retries until the client is closed. */
    void start() {
        if (!started.getAndSet(true) && !lease.rpc.closing.aborted()) {
            lease.rpc.threads.run(this::send);
        }
    }

    private void send() {
        try {
            new Call<>(lease.rpc, new Wire.AbandonLeaseRequest().leaseId(lease.id))
                    .timeout(Time.FOREVER)
                    .run();
        } catch (ConclaveException e) {
            lease.rpc.log.debug("the grants of " + lease + " end when it expires: " + e.getMessage());
        }
    }
}
