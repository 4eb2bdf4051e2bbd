package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.LostException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.call.Follower;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Traffic;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/** The open grants of a session, and their confirmation. */
public final class Grants {
    /** How many grants one request can check. */
    static final int MAX_CHECKED = 1000;
    /** How many losses of unknown grants are remembered. Renewals detect any that are dropped. */
    private static final int MAX_EARLY_LOSSES = 1024;
    /** How long to wait for the loss stream, which knows why a grant was broken. */
    private static final double EXPLANATION_MS = 100;

    /** Whether a stream reports losses. */
    volatile boolean listening;

    private final Lease lease;
    private final Map<GrantKey, GrantState> open = new HashMap<>();
    /** Losses that may have overtaken the response with their grant. */
    private final Map<GrantKey, ConclaveException> early = new LinkedHashMap<>();

    private final AtomicBoolean watching = new AtomicBoolean();

    Grants(Lease lease) {
        this.lease = lease;
    }

    public synchronized List<GrantState> list() {
        return List.copyOf(open.values());
    }

    private synchronized @Nullable GrantState find(GrantKey key) {
        return open.get(key);
    }

    synchronized void remove(GrantState grant) {
        open.remove(grant.key, grant);
    }

    /** Records a grant. It has already ended if its loss was reported first. */
    public GrantState add(GrantKey key, Request<?> release) {
        GrantState grant = new GrantState(lease, key, release);
        ConclaveException loss;
        synchronized (this) {
            open.put(key, grant);
            loss = early.remove(key);
        }
        if (loss != null) {
            grant.displace(loss);
        }
        return grant;
    }

    static List<Wire.Grant> toWire(List<GrantState> grants) {
        return grants.stream().map(grant -> grant.key.toWire()).toList();
    }

    /** Checks grants with linearizable reads. If it returns, each was held after the call began, or has ended here. */
    public void confirm(List<GrantState> grants, Signal signal, double timeoutMs) {
        confirm(grants, signal, timeoutMs, Traffic.CALL);
    }

    void confirm(List<GrantState> grants, Signal signal, double timeoutMs, Traffic traffic) {
        for (int start = 0; start < grants.size(); start += MAX_CHECKED) {
            List<GrantState> part = grants.subList(start, Math.min(start + MAX_CHECKED, grants.size()));
            Wire.GetLeaseRequest request =
                    new Wire.GetLeaseRequest().leaseId(lease.id).check(toWire(part));
            request.traffic = traffic;
            Wire.GrantCheck checked = lease.call(request, signal, timeoutMs).checked;
            if (checked == null) {
                throw Errors.of(Reason.INTERNAL, "the response has no result of the grant check");
            }
            endMissing(checked);
        }
    }

    /** Reports whether the server confirms that the session does not have a grant. */
    boolean hasLost(GrantKey key) {
        try {
            Wire.GetLeaseRequest request =
                    new Wire.GetLeaseRequest().leaseId(lease.id).check(List.of(key.toWire()));
            Wire.GrantCheck checked = lease.call(request, Time.FOREVER).checked;
            return checked != null && !checked.lost.isEmpty();
        } catch (ConclaveException e) {
            return false;
        }
    }

    /** Ends the grants that a check has not found. */
    void endMissing(Wire.GrantCheck checked) {
        double waitUntil = Time.ms() + Math.min(EXPLANATION_MS, Deadline.slackMs(lease.settings.ttlMs()));
        for (Wire.Lost lost : checked.lost) {
            GrantState grant = find(GrantKey.of(lost));
            if (grant == null) {
                continue; // it was released in the meantime
            }
            try {
                if (listening && lost.reason.isEmpty() && !grant.acked()) {
                    grant.lifetime.pause(waitUntil - Time.ms());
                }
            } finally {
                grant.missing(GrantKey.lossOf(lost));
            }
        }
    }

    /** Ends the grants in a message of a stream. The end of the session is last, and explains the other losses. */
    void report(List<Wire.Lost> losses) {
        for (int i = losses.size() - 1; i >= 0; i--) {
            Wire.Lost lost = losses.get(i);
            if (lost.kind == Wire.LostKind.UNSPECIFIED) {
                lease.lose(GrantKey.lossOf(lost), true);
            } else {
                report(GrantKey.of(lost), GrantKey.lossOf(lost));
            }
        }
    }

    private void report(GrantKey key, ConclaveException loss) {
        GrantState grant;
        synchronized (this) {
            grant = key.kind() == Wire.LostKind.PARTITIONS ? shareUpTo(key) : open.get(key);
            if (grant == null) {
                early.put(key, loss);
                if (early.size() > MAX_EARLY_LOSSES) {
                    early.remove(early.keySet().iterator().next());
                }
                return;
            }
        }
        grant.displace(loss);
        lease.rpc.log.retry(loss instanceof LostException, loss.getMessage());
    }

    /** A break that follows a rebalance has a later token than the share whose code still runs. */
    private @Nullable GrantState shareUpTo(GrantKey lost) {
        return open.values().stream()
                .filter(each -> each.key.kind() == lost.kind()
                        && each.key.name().equals(lost.name())
                        && each.key.slot() == lost.slot()
                        && each.key.token() <= lost.token())
                .findFirst()
                .orElse(null);
    }

    /** Checks in the background for the losses that happened while no stream was open. */
    void findMissedLosses() {
        listening = true;
        lease.rpc.threads.run(() -> {
            try {
                confirm(list(), lease.lifetime, lease.settings.ttlMs() / 3.0);
            } catch (ConclaveException e) {
                lease.rpc.log.debug(lease + ": checking the grants is left to the next renewal: " + e.getMessage());
            }
        });
    }

    /** Opens the loss stream. It is not needed before the first grant, or beside presence streams. */
    public void watch() {
        if (lease.presence == null && !watching.getAndSet(true)) {
            lease.rpc.threads.run(this::watchLosses);
        }
    }

    private void watchLosses() {
        for (Backoff backoff = new Backoff(); lease.alive(); lease.lifetime.pause(backoff.next(0))) {
            try (Follower<Wire.WatchLeaseResponse> stream = new Follower<>(
                    lease.rpc, () -> new Wire.WatchLeaseRequest().leaseId(lease.id), lease.lifetime, Time.FOREVER)) {
                while (true) {
                    report(stream.next().lost);
                    if (stream.wasFirst()) {
                        findMissedLosses();
                    }
                }
            } catch (ConclaveException e) {
                listening = false;
                if (Errors.is(e, Reason.LEASE_NOT_FOUND, Reason.NAMESPACE_NOT_FOUND)) {
                    lease.keeper.renew(); // the node may be behind
                }
                lease.rpc.log.retry(
                        backoff.failures() == 5,
                        lease + ": the loss stream has ended, so only renewals detect losses: " + e.getMessage());
            }
        }
    }
}
