package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.call.Call;
import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/** The sessions of a client. Instances share a few, and so do locks and terms without a session of their own. */
public final class Leases {
    /** How long an unused shared session is kept, and how often that is checked. */
    private static final double IDLE_MS = 3000;

    private static final double SWEEP_MS = 1000;
    /** How long closing the client waits for its loops. A worker first waits for its handlers. */
    private static final double LOOP_WAIT_MS = Blocks.STOP_WAIT_MS + 1000;

    public final Rpc rpc;
    /** The ends of the running loops. */
    public final Set<CompletableFuture<?>> loops = ConcurrentHashMap.newKeySet();

    private final Set<Lease> open = ConcurrentHashMap.newKeySet();
    private final List<Lease> shared = new CopyOnWriteArrayList<>();
    /** Only one caller at a time opens a shared session, which the others then use. */
    private final Map<Lease.Settings, CompletableFuture<@Nullable Void>> opening = new ConcurrentHashMap<>();

    private final AtomicBoolean sweeping = new AtomicBoolean();
    private final CompletableFuture<String> host;

    /** A seat in a session, and whether that was open before the request. */
    public record Reservation(Lease lease, Seats.Seat seat, boolean reused) {
        /** Reports whether an error means that the session was revoked, or its user deleted, before the request. */
        public boolean hadEnded(ConclaveException error) {
            if (Errors.is(error, Reason.NOT_OWNER)) {
                lease.seats.retire();
            }
            return reused && Errors.is(error, Reason.SESSION_LOST, Reason.NOT_OWNER);
        }
    }

    public Leases(Rpc rpc) {
        this.rpc = rpc;
        host = rpc.threads.supply(Leases::hostName);
    }

    private static String hostName() {
        try {
            return InetAddress.getLocalHost().getHostName();
        } catch (UnknownHostException e) {
            return System.getenv().getOrDefault("HOSTNAME", "");
        }
    }

    /** Returns the name of this machine. It only informs people, so a slow lookup delays nothing for long. */
    public String host() {
        Threads.join(host, 100);
        return host.getNow("");
    }

    /** Returns the settings for a TTL, where 0 is the client's default. */
    public Lease.Settings settings(long ttlMs) {
        return new Lease.Settings(ttlMs == 0 ? rpc.config.ttlMs() : ttlMs, rpc.config.graceMs(), false);
    }

    /** Opens a new session. The signal must abort when the client closes. */
    public Lease open(Lease.Settings settings, Signal signal, double timeoutMs) {
        double deadline = Time.ms() + timeoutMs;
        for (Backoff backoff = new Backoff(); ; signal.pause(backoff.next(0))) {
            Lease lease = grant(settings, signal, deadline - Time.ms());
            String problem;
            try {
                problem = prepare(lease, signal, deadline);
                signal.check();
            } catch (ConclaveException e) {
                lease.close();
                throw e;
            }
            if (problem == null) {
                return lease;
            }
            lease.close();
            if (deadline - Time.ms() < 50) {
                throw Errors.of(Reason.UNAVAILABLE, problem);
            }
            rpc.log.warn("opening another session, because " + problem);
        }
    }

    private Lease grant(Lease.Settings settings, Signal signal, double timeoutMs) {
        Wire.Card card = new Wire.Card()
                .identity(rpc.config.identity())
                .host(host())
                .pid(ProcessHandle.current().pid());
        Wire.GrantLeaseRequest request = new Wire.GrantLeaseRequest()
                .ttl(Duration.ofMillis(settings.ttlMs()))
                .card(card);
        Call<Wire.GrantLeaseResponse> call =
                new Call<>(rpc, request).opensSession().until(signal).timeout(timeoutMs);
        Wire.GrantLeaseResponse granted = call.run();
        if (granted.leaseId == 0 || granted.ttl == null || granted.ttl.toMillis() < settings.ttlMs()) {
            throw Errors.of(Reason.INTERNAL, "the response has no lease with the requested TTL");
        }
        Lease lease = new Lease(rpc, settings, request, granted, call.firstSent());
        open.add(lease);
        sweepLater();
        return lease;
    }

    /** Makes a new session ready for its first use. It returns why that has failed, or null. */
    private @Nullable String prepare(Lease lease, Signal signal, double deadline) {
        long ttlMs = lease.settings.ttlMs();
        boolean fresh =
                lease.deadline.expiresInMs() >= ttlMs * 0.9 || signal.await(lease.keeper.renew(), deadline - Time.ms());
        if (!fresh || !lease.alive()) {
            return "the cluster responds too slowly for a TTL of " + ttlMs + " ms; raise the TTL";
        }
        if (lease.presence != null
                && !(signal.await(lease.presence.attach(deadline), deadline - Time.ms()) && lease.alive())) {
            return "the streams for releaseOnDisconnect were not attached (" + lease.presence.problem()
                    + "); check that no proxy buffers responses";
        }
        return null;
    }

    /** Takes a seat in the first shared session in which the names are unused and whose renewals are on time. */
    public Reservation share(Lease.Settings settings, List<String> names, Signal signal, double timeoutMs) {
        double deadline = Time.ms() + timeoutMs;
        while (true) {
            signal.check();
            Reservation reservation = find(settings, names);
            if (reservation != null) {
                return reservation;
            }
            CompletableFuture<@Nullable Void> turn = new CompletableFuture<>();
            CompletableFuture<@Nullable Void> other = opening.putIfAbsent(settings, turn);
            if (other == null) {
                try {
                    reservation = find(settings, names);
                    return reservation != null
                            ? reservation
                            : openShared(settings, names, signal, deadline - Time.ms());
                } finally {
                    opening.remove(settings);
                    turn.complete(null);
                }
            }
            if (!signal.await(other, deadline - Time.ms()) && !signal.aborted()) {
                throw Errors.of(
                        Reason.UNAVAILABLE, "no session could be opened in time; check that the cluster is reachable");
            }
        }
    }

    private @Nullable Reservation find(Lease.Settings settings, List<String> names) {
        for (Lease lease : shared) {
            if (lease.settings.equals(settings) && lease.alive() && lease.deadline.leftMs() > settings.ttlMs() / 2.0) {
                Seats.Seat seat = lease.seats.tryTake(names);
                if (seat != null) {
                    return new Reservation(lease, seat, true);
                }
            }
        }
        return null;
    }

    private Reservation openShared(Lease.Settings settings, List<String> names, Signal signal, double timeoutMs) {
        Lease lease = open(settings, signal, timeoutMs);
        Seats.Seat seat = Objects.requireNonNull(lease.seats.tryTake(names));
        lease.abandonment.shared = true;
        shared.add(lease);
        sweepLater();
        return new Reservation(lease, seat, false);
    }

    private void sweepLater() {
        if (!sweeping.getAndSet(true)) {
            rpc.threads.after(SWEEP_MS, this::sweep);
        }
    }

    /** Closes the idle shared sessions, and forgets those that have ended. */
    private void sweep() {
        for (Lease lease : shared) {
            // A close would start the successor of a lost hold that is still in use, and make exitOnLoss forget it.
            boolean awaited = lease.alive() && !lease.unreleased.isEmpty();
            if (!awaited && lease.running.isEmpty() && lease.seats.retireIfIdle(IDLE_MS)) {
                shared.remove(lease);
                lease.close();
            }
        }
        open.removeIf(lease -> lease.disposed.isDone() && lease.running.isEmpty());
        sweeping.set(false);
        if (!(open.isEmpty() && shared.isEmpty()) && !rpc.closing.aborted()) {
            sweepLater();
        }
    }

    /** Closes all sessions, and then the connections. That continues in the background while a block runs. */
    public void close() {
        ConclaveException reason = rpc.closing.reason();
        open.stream().filter(lease -> !lease.ofWorker).forEach(lease -> lease.close(reason));
        Threads.join(Threads.all(List.copyOf(loops)), LOOP_WAIT_MS);
        List<Lease> all = List.copyOf(open);
        Threads.join(Threads.all(all.stream().map(lease -> lease.close(reason)).toList()), Time.FOREVER);
        Threads.all(all.stream().map(lease -> lease.disposed).toList()).thenRun(rpc::stop);
        rpc.log.flush();
    }
}
