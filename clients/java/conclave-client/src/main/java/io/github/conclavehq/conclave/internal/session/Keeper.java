package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.transport.Endpoint;
import io.github.conclavehq.conclave.internal.transport.Failure;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Traffic;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** Renews a lease until its session ends. It needs a thread only for each attempt in flight. */
final class Keeper {
    private final Lease lease;
    private final Rpc rpc;
    private final double ttlMs;
    private @Nullable Future<?> timer;
    private @Nullable Round round;
    /** The namespace's revision at the last renewal, or the maximum if the node did not report it. */
    private long revision;

    /** The attempts for one renewal. Its signal aborts after a success, or when the session has ended. */
    private record Round(Signal signal, Backoff backoff, CompletableFuture<@Nullable Object> ended) {}

    Keeper(Lease lease) {
        this.lease = lease;
        rpc = lease.rpc;
        ttlMs = lease.settings.ttlMs();
    }

    /** Reports whether a renewal may have been committed after the grant of a token. */
    synchronized boolean mayFollow(long token) {
        return round != null || token <= revision;
    }

    /** Schedules the renewal after a request. The jitter spreads those of sessions that began together. */
    synchronized void schedule(Time sent) {
        Threads.cancel(timer);
        if (!lease.lifetime.aborted()) {
            double intervalMs = ttlMs / 3 * ThreadLocalRandom.current().nextDouble(0.9, 1);
            timer = rpc.threads.after(intervalMs - sent.ageMs(), this::renew);
        }
    }

    synchronized void stop() {
        Threads.cancel(timer);
    }

    /** Renews the lease now. The result completes after a success, or when the session has ended. */
    CompletableFuture<?> renew() {
        Round begun;
        synchronized (this) {
            if (round != null) {
                return round.ended();
            }
            begun = new Round(new Signal(lease.lifetime), new Backoff(), new CompletableFuture<>());
            round = begun;
        }
        begun.signal().listen(begun.ended()::complete);
        start(begun);
        return begun.ended();
    }

    /** Triggers renewals, with growing pauses, until {@code done} completes. */
    void renewEarly(double beganMs, CompletableFuture<?> done) {
        Future<?> next = rpc.threads.after(Math.max(250, (Time.ms() - beganMs) / 20), () -> {
            renew();
            renewEarly(beganMs, done);
        });
        done.thenRun(() -> Threads.cancel(next));
    }

    /** Starts an attempt, and another if it fails or is slow. A slow one stays open, because all nodes may be slow. */
    private void start(Round current) {
        if (!lease.alive() || current.signal().aborted()) {
            return;
        }
        Endpoint node = rpc.endpoints.current().node();
        AtomicBoolean followed = new AtomicBoolean();
        Consumer<Failure> retry = failure -> {
            if (current.signal().aborted() || followed.getAndSet(true)) {
                return;
            }
            if (failure.failOver) {
                rpc.endpoints.failOver(node);
            }
            boolean persistent = current.backoff().failures() == rpc.endpoints.all.size();
            rpc.log.retry(persistent, lease + ": retrying a renewal: " + failure.getMessage());
            rpc.threads.after(Math.min(current.backoff().next(1), ttlMs / 10), () -> start(current));
        };
        Future<?> slow = rpc.threads.after(ttlMs / 5, () -> {
            rpc.endpoints.reconnect(node);
            retry.accept(Failure.unavailable("no response from " + node.url));
        });
        rpc.threads.run(() -> {
            try {
                attempt(node, current);
            } catch (Failure failure) {
                lease.loseIfGone(failure.error);
                retry.accept(failure);
            } catch (ConclaveException e) {
                retry.accept(new Failure(e));
            }
            Threads.cancel(slow);
        });
    }

    private void attempt(Endpoint node, Round current) throws Failure {
        Time sent = Time.now();
        double sentAt = Time.ms();
        List<GrantState> grants = lease.grants.list();
        List<GrantState> listed = grants.subList(0, Math.min(grants.size(), Grants.MAX_CHECKED));
        Wire.RenewLeaseRequest request =
                new Wire.RenewLeaseRequest().leaseId(lease.id).check(Grants.toWire(listed));
        request.namespace = lease.namespace;
        request.traffic = Traffic.RENEWAL;
        Wire.RenewLeaseResponse renewed =
                rpc.attempt(node, request, current.signal(), lease.deadline.leftMs(), () -> {}, () -> {});
        if (lease.loseIfOtherCluster(renewed.clusterId)) {
            return;
        }
        if (renewed.disconnected) {
            if (lease.presence != null) {
                lease.presence.reportedDisconnected(sentAt);
            }
            Failure failure = Failure.unavailable("the session is disconnected");
            failure.failOver = false;
            throw failure;
        }
        if (renewed.checked != null) {
            lease.grants.endMissing(renewed.checked);
        }
        List<GrantState> unchecked = renewed.checked == null ? grants : grants.subList(listed.size(), grants.size());
        lease.grants.confirm(unchecked, current.signal(), Time.FOREVER, Traffic.RENEWAL);
        synchronized (this) {
            if (round != current || current.signal().aborted()) {
                return;
            }
            lease.deadline.extend(sent);
            revision = renewed.revision == 0 ? Long.MAX_VALUE : renewed.revision;
            round = null;
            schedule(sent);
        }
        current.signal().abort(Errors.RELEASED);
        current.signal().close();
    }
}
