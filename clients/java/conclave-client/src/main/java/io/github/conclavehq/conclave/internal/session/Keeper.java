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
import java.util.concurrent.CopyOnWriteArrayList;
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

    private volatile boolean hasInstances;
    private volatile long instancesDigest;

    /**
     * The attempts for one renewal. Its signal aborts after a success, or when the session has ended. {@code silent} has
     * those without a response.
     */
    private record Round(
            Signal signal, Backoff backoff, CompletableFuture<@Nullable Object> ended, List<Attempt> silent) {}

    /** Nothing waits for a {@code routine} attempt, so it may share a later commit. */
    private record Attempt(Endpoint node, double began, boolean routine) {}

    Keeper(Lease lease) {
        this.lease = lease;
        rpc = lease.rpc;
        ttlMs = lease.settings.ttlMs();
    }

    /** Reports whether a renewal may have been committed after the grant of a token. */
    synchronized boolean mayFollow(long token) {
        return round != null || token <= revision;
    }

    /**
     * Schedules the next renewal. It counts from the response, so that slow responses lower the load that causes them.
     * The jitter spreads the renewals of sessions that began together.
     */
    synchronized void schedule(Time sent, double tookMs) {
        Threads.cancel(timer);
        if (!lease.lifetime.aborted()) {
            double intervalMs = ttlMs / 3 * ThreadLocalRandom.current().nextDouble(0.9, 1);
            timer = rpc.threads.after(intervalMs + Math.min(tookMs, ttlMs / 6) - sent.ageMs(), () -> renew(true));
        }
    }

    long instancesDigest() {
        hasInstances = true;
        return instancesDigest;
    }

    synchronized void stop() {
        Threads.cancel(timer);
    }

    /** Renews the lease now. The result completes after a success, or when the session has ended. */
    CompletableFuture<?> renew() {
        return renew(false);
    }

    private CompletableFuture<?> renew(boolean routine) {
        Round begun;
        synchronized (this) {
            if (round != null) {
                return round.ended();
            }
            begun = new Round(
                    new Signal(lease.lifetime), new Backoff(), new CompletableFuture<>(), new CopyOnWriteArrayList<>());
            round = begun;
        }
        begun.signal().listen(begun.ended()::complete);
        start(begun, rpc.endpoints.current().node(), routine);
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
    private void start(Round current, Endpoint node, boolean routine) {
        if (!lease.alive() || current.signal().aborted()) {
            return;
        }
        current.silent().stream()
                .filter(slow -> slow.node() == node)
                .forEach(slow -> node.disconnectRenewals(slow.began()));
        Attempt attempt = new Attempt(node, Time.ms(), routine);
        current.silent().add(attempt);
        AtomicBoolean followed = new AtomicBoolean();
        Consumer<Failure> retry = failure -> {
            if (current.signal().aborted() || followed.getAndSet(true)) {
                return;
            }
            if (failure.failOver && !current.silent().contains(attempt)) {
                rpc.endpoints.failOver(node);
            }
            boolean persistent = current.backoff().failures() == rpc.endpoints.all.size();
            rpc.log.retry(persistent, lease + ": retrying a renewal: " + failure.getMessage());
            rpc.threads.after(Math.min(current.backoff().next(1), ttlMs / 10), () -> {
                boolean beside = !current.silent().isEmpty();
                start(
                        current,
                        beside
                                ? rpc.endpoints.after(node)
                                : rpc.endpoints.current().node(),
                        false);
            });
        };
        double patienceMs = Math.max(lease.deadline.leftMs() * 2 / 3, ttlMs / 20);
        Future<?> overdue =
                rpc.threads.after(patienceMs, () -> retry.accept(Failure.unavailable("no response from " + node.url)));
        rpc.threads.run(() -> {
            try {
                send(attempt, current);
            } catch (Failure failure) {
                current.silent().remove(attempt);
                lease.loseIfGone(failure.error);
                retry.accept(failure);
            } catch (ConclaveException e) {
                current.silent().remove(attempt);
                retry.accept(new Failure(e));
            }
            Threads.cancel(overdue);
        });
    }

    /** Leaves the nodes that are slower than an attempt's. Doing so at each delay would prolong an overload. */
    private void leaveOvertaken(Attempt answered, Round current) {
        current.silent().remove(answered);
        for (Attempt slow : current.silent()) {
            if (slow.began() < answered.began() && current.silent().remove(slow)) {
                rpc.endpoints.reconnect(slow.node(), slow.began());
                rpc.endpoints.failOver(slow.node());
            }
        }
    }

    private void send(Attempt attempt, Round current) throws Failure {
        Time sent = Time.now();
        double sentAt = Time.ms();
        List<GrantState> grants = lease.grants.list();
        List<GrantState> listed = grants.subList(0, Math.min(grants.size(), Grants.MAX_CHECKED));
        Wire.RenewLeaseRequest request = new Wire.RenewLeaseRequest()
                .leaseId(lease.id)
                .check(Grants.toWire(listed))
                .routine(attempt.routine());
        request.instances(attempt.routine() && hasInstances);
        request.namespace = lease.namespace;
        request.traffic = Traffic.RENEWAL;
        Wire.RenewLeaseResponse renewed =
                rpc.attempt(attempt.node(), request, current.signal(), lease.deadline.leftMs(), () -> {}, () -> {});
        double tookMs = Time.ms() - sentAt;
        leaveOvertaken(attempt, current);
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
            instancesDigest = renewed.instancesDigest;
            round = null;
            schedule(sent, tookMs);
        }
        current.signal().abort(Errors.RELEASED);
        current.signal().close();
    }
}
