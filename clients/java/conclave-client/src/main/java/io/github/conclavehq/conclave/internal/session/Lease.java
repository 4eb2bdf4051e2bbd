package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.call.Call;
import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Request;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * A lease that is being renewed: the state behind a session.
 *
 * <pre>
 *               close                      the last block has ended
 *   OPEN -----------------> CLOSING --------------------------------> REVOKED
 *    |                       |
 *    | lose                  | lose
 *    v          close        v
 *   LOST -----------------> LOST_AND_CLOSED              the client has given up, and the lease is left to expire
 *    or         close        or
 *   ENDED_BY_SERVER ------> ENDED_BY_SERVER_AND_CLOSED   the server has ended the lease
 * </pre>
 *
 * <p>Two signals pass the transitions on to calls and waits, with their reason: {@link #lifetime} aborts when the lease
 * leaves OPEN, and {@link #validity} when it is neither OPEN nor CLOSING.
 */
public final class Lease {
    /** How long a revocation may take. Otherwise, the lease expires by itself. */
    private static final double REVOKE_TIMEOUT_MS = 3000;

    public final Rpc rpc;
    public final long id;
    public final String namespace;
    public final Settings settings;
    public final Wire.Card card;
    final Deadline deadline;
    final Keeper keeper;
    final @Nullable Presence presence;
    public final Grants grants = new Grants(this);
    public final Seats seats = new Seats();
    public final Abandonment abandonment = new Abandonment(this);
    /** The grants under which the application's code runs. */
    final Set<Blocks> running = ConcurrentHashMap.newKeySet();
    /** The holds and terms that the application has not released, even if they are lost. */
    public final Set<GrantState> unreleased = ConcurrentHashMap.newKeySet();
    /** Aborts when the session ends for the application, and its renewals stop. */
    public final Signal lifetime = new Signal();
    /** Aborts when the lease is lost or is being revoked. After a close, open blocks delay that. */
    public final Signal validity = new Signal();
    /** Completes after a close, when the lease has been revoked or is left to expire. */
    final CompletableFuture<@Nullable Void> disposed = new CompletableFuture<>();
    /** Set if a worker needs the session to return its jobs while the client closes. */
    public volatile boolean ofWorker;

    private final long clusterId;
    private final AtomicReference<State> state = new AtomicReference<>(State.OPEN);
    /** Completes when the callers of {@link #close} may return. */
    private final CompletableFuture<@Nullable Void> closed = new CompletableFuture<>();

    private enum State {
        OPEN,
        CLOSING,
        REVOKED,
        LOST,
        LOST_AND_CLOSED,
        ENDED_BY_SERVER,
        ENDED_BY_SERVER_AND_CLOSED;

        State afterClose() {
            return switch (this) {
                case OPEN -> CLOSING;
                case LOST -> LOST_AND_CLOSED;
                case ENDED_BY_SERVER -> ENDED_BY_SERVER_AND_CLOSED;
                default -> this;
            };
        }

        State afterLoss(boolean byServer) {
            return switch (this) {
                case OPEN -> byServer ? ENDED_BY_SERVER : LOST;
                case CLOSING -> byServer ? ENDED_BY_SERVER_AND_CLOSED : LOST_AND_CLOSED;
                default -> this;
            };
        }

        boolean valid() {
            return this == OPEN || this == CLOSING;
        }

        boolean lost() {
            return !valid() && this != REVOKED;
        }

        boolean endedByServer() {
            return this == ENDED_BY_SERVER || this == ENDED_BY_SERVER_AND_CLOSED;
        }

        boolean closed() {
            return this != OPEN && this != LOST && this != ENDED_BY_SERVER;
        }
    }

    /** The TTL and the grace period of a session. A grace period of 0 is none. Instances share no session with locks,
     * so that the removal of one costs no lock. */
    public record Settings(long ttlMs, long graceMs, boolean instances) {
        public Settings {
            if (graceMs * 2 > ttlMs) {
                throw new IllegalArgumentException(
                        "releaseOnDisconnect must be at most half the TTL of " + ttlMs + " ms");
            }
        }

        public Settings forInstances() {
            return new Settings(ttlMs, graceMs, true);
        }

        public static long ttl(Duration ttl) {
            return Args.millis("the TTL", ttl, 100, Args.DAY_MS);
        }
    }

    Lease(Rpc rpc, Settings settings, Wire.GrantLeaseRequest request, Wire.GrantLeaseResponse granted, Time sent) {
        this.rpc = rpc;
        this.settings = settings;
        id = granted.leaseId;
        clusterId = granted.clusterId;
        namespace = request.namespace;
        card = request.card;
        deadline = new Deadline(rpc.threads, sent, settings.ttlMs(), settings.graceMs(), this::expire);
        keeper = new Keeper(this);
        presence = settings.graceMs() == 0 ? null : new Presence(this);
        lifetime.listen(reason -> {
            keeper.stop();
            grants.list().forEach(this::endWithSession);
        });
        if (rpc.config.observer() != null) {
            rpc.config.observer().sessionOpened(rpc, lifetime);
        }
        deadline.schedule();
        keeper.schedule(sent, 0);
    }

    /** Returns what the last renewal has reported about its instances, or 0. Renewals ask from the first call on. */
    public long instancesDigest() {
        return keeper.instancesDigest();
    }

    /** Reads the clock, and reports whether the application can still use the session. */
    public boolean alive() {
        deadline.poll();
        return !lifetime.aborted();
    }

    /** Reads the clock, and reports whether the lease can still be used for cleanup. */
    public boolean valid() {
        deadline.poll();
        return state.get().valid();
    }

    /** Reports whether the lease is left to expire. */
    boolean lost() {
        return state.get().lost();
    }

    /** Reports whether the server has ended the session, rather than this client. */
    public boolean endedByServer() {
        return state.get().endedByServer();
    }

    boolean isClosed() {
        return state.get().closed();
    }

    void check() {
        deadline.poll();
        lifetime.check();
    }

    void endWithSession(GrantState grant) {
        ConclaveException reason =
                grant.lifetime.aborted() ? lifetime.reason() : Errors.about(lifetime.reason(), grant.key);
        if (endedByServer()) {
            grant.displace(reason);
        } else {
            grant.end(reason);
        }
    }

    /** Makes a call that ends with the lease, but continues while the client closes. */
    public <O> O call(Request<O> request, double timeoutMs) {
        return call(request, validity, timeoutMs);
    }

    public <O> O call(Request<O> request, Signal signal, double timeoutMs) {
        try (Signal scope = new Signal(signal, validity)) {
            return new Call<>(rpc, request).until(scope).timeout(timeoutMs).run();
        } catch (ConclaveException e) {
            loseIfGone(e);
            throw valid() || !lifetime.aborted() ? e : Errors.copy(lifetime.reason());
        }
    }

    /** Cancels a request whose ID is still open (promise R12). It retries for as long as the lease is valid. */
    public void cancel(Request<?> request) {
        call(new Wire.CancelRequestRequest().request(request.requestId), Time.FOREVER);
    }

    private void expire() {
        if (!validity.aborted()) {
            String message = "the session expired: no renewal was confirmed within its TTL of " + settings.ttlMs()
                    + " ms; the cluster was unreachable or the process was paused";
            lose(explain(Errors.of(Reason.SESSION_EXPIRED, message)), false);
        }
    }

    /** Handles an error of a request that names the lease. Only the server's own errors count. */
    public void loseIfGone(ConclaveException error) {
        if (Errors.info(error) != null
                && Errors.is(error, Reason.LEASE_NOT_FOUND, Reason.NAMESPACE_NOT_FOUND, Reason.SESSION_LOST)) {
            String message = "the server has ended the session: " + error.getMessage();
            lose(explain(Errors.of(Reason.SESSION_LOST, message)), true);
        }
    }

    boolean loseIfOtherCluster(long responder) {
        boolean other = responder != 0 && responder != clusterId;
        if (other) {
            String message = "the session was lost: another cluster responds, such as one restored from a backup";
            lose(Errors.of(Reason.SESSION_LOST, message), true);
        }
        return other;
    }

    /** Lets the session expire, because its renewals may keep a grant that the application does not hold. */
    public void giveUp(String problem, ConclaveException cause) {
        if (alive()) {
            String message = "the session was given up: " + problem + ": " + cause.getMessage();
            lose(Errors.of(Reason.SESSION_LOST, message, cause), false);
        }
    }

    private ConclaveException explain(ConclaveException loss) {
        return presence != null && presence.disconnected() ? presence.expiry() : loss;
    }

    /** Ends the session without a revocation. Unless the server has ended it, that still has the lease. */
    void lose(ConclaveException loss, boolean byServer) {
        State before = state.getAndUpdate(current -> current.afterLoss(byServer));
        lifetime.abort(loss);
        if (before.valid()) {
            deadline.stop();
            validity.abort(loss);
            if (presence != null) {
                presence.advance();
            }
            rpc.log.warn(
                    this + ": " + (before.closed() ? "it is closed, but was not revoked: " : "") + loss.getMessage());
            abandonment.startIfDue();
        }
    }

    /**
     * Ends the session for the application, and revokes the lease when its last block has ended. The result waits only
     * briefly for them. A lost lease is abandoned instead, because a revocation would start no lock-delay.
     */
    CompletableFuture<?> close(ConclaveException reason) {
        if (!state.getAndUpdate(State::afterClose).closed()) {
            running.forEach(blocks -> blocks.count(false));
            List<GrantState> held = alive() ? grants.list() : List.of();
            lifetime.abort(reason);
            held.forEach(grant -> grant.blocks.idle().thenRun(() -> releaseEarly(grant)));
            rpc.threads.run(this::dispose);
            abandonment.startIfDue();
        }
        return closed;
    }

    public CompletableFuture<?> close() {
        return close(Errors.of(Reason.SESSION_CLOSED, "the session is closed"));
    }

    /** Releases a hold or a term of a closed session while other blocks delay the revocation. */
    private void releaseEarly(GrantState grant) {
        boolean ofMember = grant.key.kind() == Wire.LostKind.PARTITIONS; // the other blocks are its own
        if (grant.key.isClaim()
                || ofMember
                || grant.isPart
                || running.isEmpty()
                || grant.lifetime.reason() == Errors.RELEASED) {
            return;
        }
        rpc.threads.run(() -> {
            try {
                call(grant.release, Time.FOREVER);
            } catch (ConclaveException e) {
                rpc.log.debug(grant.key + " ends with its closed session: " + e.getMessage());
            }
        });
    }

    private void dispose() {
        List<Blocks> open = List.copyOf(running);
        if (!open.stream().allMatch(Blocks::stops)) {
            closed.complete(null);
        }
        validity.await(Threads.all(open.stream().map(Blocks::idle).toList()), Time.FOREVER);
        if (valid() && state.compareAndSet(State.CLOSING, State.REVOKED)) {
            deadline.stop();
            validity.abort(lifetime.reason());
            revoke();
            if (presence != null) {
                presence.close(); // any earlier, the session could expire, which starts its lock-delays
            }
        }
        disposed.complete(null);
        closed.complete(null);
    }

    private void revoke() {
        try {
            new Call<>(rpc, new Wire.RevokeLeaseRequest().leaseId(id))
                    .until(rpc.stopped)
                    .timeout(REVOKE_TIMEOUT_MS)
                    .run();
        } catch (ConclaveException e) {
            if (!Errors.is(e, Reason.LEASE_NOT_FOUND, Reason.NAMESPACE_NOT_FOUND)) {
                rpc.log.warn(this + " was not revoked, and is left to expire: " + e.getMessage());
                abandonment.start();
            }
        }
    }

    @Override
    public String toString() {
        return "session " + id;
    }
}
