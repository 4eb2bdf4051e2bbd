package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import java.util.Objects;
import java.util.function.Consumer;

/**
 * A lease that the client renews, for grants and keys that must end together. A session is one holder, so threads that
 * use the same one do not wait for each other's locks: the second request fails. Most applications need none.
 */
public final class Session implements AutoCloseable {
    final Lease lease;

    Session(Lease lease) {
        this.lease = lease;
    }

    /** Returns the ID of its lease. */
    public long id() {
        return lease.id;
    }

    /** Reads the clock, and reports whether the session is neither lost nor closed. */
    public boolean isAlive() {
        return lease.alive();
    }

    /** Calls a listener on another thread when the session is lost, or has been. */
    public void onLoss(Consumer<LostException> listener) {
        Objects.requireNonNull(listener);
        lease.lifetime.listen(reason -> {
            if (Errors.copy(reason) instanceof LostException loss) {
                lease.rpc.threads.run(() -> listener.accept(loss));
            }
        });
    }

    /**
     * Signals its blocks, and ends its grants and keys when the last block has ended. It waits up to 2 s for them, and
     * up to 3 s for the cluster.
     */
    @Override
    public void close() {
        Attachments.ofCurrentThread().remove(tenure -> tenure.state.lease == lease);
        Threads.join(lease.close(), Time.FOREVER);
    }

    Session of(Leases leases) {
        Args.require(lease.rpc == leases.rpc, "the session belongs to another client");
        return this;
    }
}
