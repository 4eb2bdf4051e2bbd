package io.github.conclavehq.conclave.internal.session;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.internal.call.Credentials;
import io.github.conclavehq.conclave.internal.call.RequestIds;
import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.transport.Endpoint;
import io.github.conclavehq.conclave.internal.transport.Failure;
import io.github.conclavehq.conclave.internal.transport.ServerStream;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * Keeps the two presence streams of a session attached, and shortens its deadline while both are broken. The thread of
 * a successful attempt reads its stream. The rules are those of "Presence streams" in the client protocol.
 */
final class Presence {
    /** An attempt needs a new connection, whatever the TTL. */
    private static final double MIN_ATTEMPT_MS = 250;
    /** The minimum time between two attachments, in case a proxy cuts every stream. */
    private static final double REATTACH_MS = 100;

    private final Lease lease;
    private final Rpc rpc;
    private final double ttlMs;
    private final long id = ByteBuffer.wrap(RequestIds.random(Long.BYTES)).getLong() | 1;
    private final List<PresenceSlot> slots;
    private final Signal closed = new Signal();
    private final CompletableFuture<@Nullable Object> ready = new CompletableFuture<>();
    private volatile String problem = "no response";
    private boolean started;
    private double openBy;
    private double reconnectedAt = -Time.FOREVER;
    /** The attempts to separate two streams that share a node. */
    private int searches;

    private @Nullable Future<?> timer;

    Presence(Lease lease) {
        this.lease = lease;
        rpc = lease.rpc;
        ttlMs = lease.settings.ttlMs();
        List<Endpoint> all = rpc.endpoints.all;
        slots = List.of(
                new PresenceSlot(0, all.indexOf(rpc.endpoints.current().node())),
                new PresenceSlot(1, ThreadLocalRandom.current().nextInt(all.size())));
    }

    /** Returns why the last request has ended. */
    String problem() {
        return problem;
    }

    boolean disconnected() {
        return slots.get(0).broken && slots.get(1).broken;
    }

    /** Returns the error of a session that a disconnect has ended. */
    ConclaveException expiry() {
        String setting = "a releaseOnDisconnect of " + lease.settings.graceMs() + " ms";
        return Errors.of(
                Reason.SESSION_EXPIRED, "the session expired after a disconnect, with " + setting + ": " + problem);
    }

    /** Starts the streams. The result completes when the session can be used (rule 1), or has ended. */
    synchronized CompletableFuture<?> attach(double deadline) {
        started = true;
        openBy = deadline;
        rpc.credentials.presenceSessions.incrementAndGet();
        lease.lifetime.listen(reason -> {
            rpc.credentials.presenceSessions.decrementAndGet();
            ready.complete(reason);
        });
        advance();
        return ready;
    }

    /** Handles a renewal that has found the session disconnected (rule 8). */
    synchronized void reportedDisconnected(double sentAt) {
        if (!disconnected() && reconnectedAt < sentAt) {
            problem = "the nodes saw both connections close";
            slots.forEach(slot -> setBroken(slot, true));
            lease.lose(expiry(), true);
        }
    }

    void close() {
        closed.abort(Errors.RELEASED);
    }

    private PresenceSlot other(PresenceSlot slot) {
        return slots.get(1 - slot.index);
    }

    private boolean sharesNode() {
        Wire.Attachment second = slots.get(1).attachment;
        return bothOpen() && slots.get(0).attachment.node.equals(second.node) && !second.onlyNode;
    }

    private boolean bothOpen() {
        return slots.get(0).stream != null && slots.get(1).stream != null;
    }

    /** An attachment renews the lease, so a session that has ended makes none (rule 11). */
    private boolean active() {
        return started && lease.alive();
    }

    /** Rule 5. */
    private synchronized boolean mayAttempt(PresenceSlot slot) {
        return active() && (slot.broken || !(other(slot).broken || other(slot).attempting));
    }

    /** Returns the pause between the last attempt and the next one. */
    private double pauseMs(PresenceSlot slot) {
        if (slot.attempting || !mayAttempt(slot)) {
            return Time.FOREVER;
        } else if (disconnected()) {
            return Math.min(slot.pauseMs, lease.settings.graceMs() / 5.0);
        } else if (!slot.healthy()) {
            return slot.pauseMs;
        }
        return slot.index == 1 && sharesNode()
                ? Math.min(REATTACH_MS * Math.pow(2, searches), ttlMs / 3)
                : Time.FOREVER;
    }

    /** Starts the attempts that are due, and sets the timer for the next. Each change of state ends with it. */
    synchronized void advance() {
        double nextMs = Time.FOREVER;
        for (PresenceSlot slot : slots) {
            double dueMs = slot.attemptedAt + pauseMs(slot) - Time.ms();
            if (dueMs <= 0) {
                begin(slot);
            } else {
                nextMs = Math.min(nextMs, dueMs);
            }
        }
        if (bothOpen()) {
            openBy = Time.FOREVER;
            ready.complete(null);
        }
        if (lease.lost()) { // its blocks need their time to stop (rule 11)
            nextMs = lease.deadline.expiresInMs();
            if (nextMs <= 0
                    || disconnected()
                    || slots.stream().noneMatch(slot -> slot.stream != null || slot.attempting)) {
                close();
            }
        }
        Threads.cancel(timer);
        timer = nextMs == Time.FOREVER || closed.aborted() ? null : rpc.threads.after(nextMs, this::advance);
    }

    private void begin(PresenceSlot slot) {
        PresenceSlot other = other(slot);
        slot.attempting = true;
        searches += slot.healthy() ? 1 : 0;
        boolean avoids =
                other.stream != null && (slot.healthy() || (slot.misses < PresenceSlot.MAX_MISSES && !disconnected()));
        Wire.Presence presence = new Wire.Presence()
                .id(id)
                .index(slot.index)
                .number(++slot.number)
                .releaseOnDisconnect(Duration.ofMillis(lease.settings.graceMs()))
                .avoidNode(avoids ? other.attachment.node : "");
        Wire.WatchLeaseRequest request =
                new Wire.WatchLeaseRequest().leaseId(lease.id).presence(presence);
        request.namespace = lease.namespace;
        ServerStream<Wire.WatchLeaseResponse> stream =
                new ServerStream<>(slot.choose(rpc.endpoints.all, other), request, closed);
        double limitMs = Math.min(Math.min(ttlMs / 5, Rpc.ATTEMPT_TIMEOUT_MS), (openBy - Time.ms()) / 2);
        stream.signal.abortAfter(rpc.threads, Math.max(limitMs, MIN_ATTEMPT_MS), () -> {
            stream.node.silentAt = Time.ms();
            return Errors.timedOut();
        });
        rpc.threads.run(() -> attempt(slot, stream, avoids));
    }

    private void attempt(PresenceSlot slot, ServerStream<Wire.WatchLeaseResponse> stream, boolean avoids) {
        try (stream) {
            Credentials.Attempt<Wire.WatchLeaseResponse> open =
                    (token, ms) -> stream.open(token, () -> mayAttempt(slot));
            var first = rpc.credentials.authorize(stream.node, stream.signal, Time.FOREVER, null, open);
            stream.signal.abortAfter(rpc.threads, Time.FOREVER, Errors::timedOut);
            stream.node.silentAt = -Time.FOREVER;
            if (first.attached == null) {
                missed(slot, avoids, avoids ? 0 : REATTACH_MS);
            } else if (adopt(slot, stream, first.attached)) {
                follow(slot, stream);
            }
        } catch (Failure failure) {
            synchronized (this) {
                ended(slot, failure, stream.sent());
                double delayMs = Math.max(slot.backoff.next(rpc.endpoints.all.size()), (double)
                        failure.error.retryAfter().toMillis());
                missed(slot, avoids, Math.min(delayMs, ttlMs / 10));
            }
        }
    }

    /** Ends an attempt that has not attached its stream. */
    private synchronized void missed(PresenceSlot slot, boolean avoided, double pauseMs) {
        slot.cursor++;
        slot.misses += avoided ? 1 : 0;
        endAttempt(slot, pauseMs);
    }

    private void endAttempt(PresenceSlot slot, double pauseMs) {
        slot.attempting = false;
        slot.attemptedAt = Time.ms();
        slot.pauseMs = pauseMs;
        if (sharesNode() && slot.misses >= PresenceSlot.MAX_MISSES) {
            rpc.log.warnOnce("releaseOnDisconnect: only one node is reachable, so its crash would disconnect sessions;"
                    + " list several nodes in the endpoints");
        }
        advance();
    }

    private synchronized boolean adopt(
            PresenceSlot slot, ServerStream<Wire.WatchLeaseResponse> stream, Wire.Attachment at) {
        if (!lease.valid() && disconnected()) {
            close(); // an attachment after hold-until revives nothing (rule 7)
        }
        boolean adopted = !lease.loseIfOtherCluster(at.clusterId) && !closed.aborted();
        if (adopted) {
            if (slot.stream != null) {
                slot.stream.close();
            }
            slot.stream = stream;
            slot.attachment = at;
            slot.silent = false;
            slot.backoff.reset();
            if (!sharesNode()) {
                slots.forEach(each -> each.misses = 0);
                searches = 0;
            }
            setBroken(slot, false);
            lease.grants.findMissedLosses();
        }
        endAttempt(slot, REATTACH_MS);
        return adopted;
    }

    /** Reads an attached stream until it ends or is replaced. */
    private void follow(PresenceSlot slot, ServerStream<Wire.WatchLeaseResponse> stream) {
        while (true) {
            Future<?> silence = rpc.threads.after(ttlMs, () -> update(slot, stream, slot::fallSilent));
            try {
                Wire.WatchLeaseResponse message = stream.next();
                lease.grants.report(message.lost);
                if (message.lost.stream().anyMatch(lost -> lost.kind == Wire.LostKind.UNSPECIFIED)) {
                    close();
                }
                update(
                        slot,
                        stream,
                        () -> slot.attachment = message.attached != null ? message.attached : slot.attachment);
            } catch (Failure failure) {
                update(slot, stream, () -> {
                    slot.stream = null;
                    slot.pauseMs = Math.min(slot.pauseMs, REATTACH_MS);
                    lease.grants.listening = other(slot).stream != null;
                    ended(slot, failure, true);
                });
                return;
            } finally {
                Threads.cancel(silence);
            }
        }
    }

    /** Applies an event of a stream, unless that has been replaced (rule 6). */
    private synchronized void update(PresenceSlot slot, ServerStream<?> stream, Runnable change) {
        if (slot.stream == stream) {
            change.run();
            advance();
        }
    }

    /** Handles the end of a request, which breaks the stream unless a node has explained it (rule 6). */
    private void ended(PresenceSlot slot, Failure failure, boolean sent) {
        if (closed.aborted()) {
            return;
        }
        problem = failure.getMessage();
        boolean explained = Errors.info(failure.error) != null
                && !Errors.is(failure.error, Reason.OUTCOME_UNKNOWN, Reason.WRONG_STATE);
        if (sent && !explained) {
            setBroken(slot, true);
        }
        lease.loseIfGone(failure.error);
        if (active()) {
            boolean persistent = !slot.healthy() && slot.backoff.failures() == PresenceSlot.MAX_MISSES;
            rpc.log.retry(persistent, lease + ": retrying a presence stream: " + problem);
        }
    }

    /** Rules 7 and 9. */
    private void setBroken(PresenceSlot slot, boolean broken) {
        boolean before = disconnected();
        slot.broken = broken;
        if (disconnected() != before) {
            reconnectedAt = before ? Time.ms() : reconnectedAt;
            lease.deadline.setDisconnected(broken);
            lease.running.forEach(Blocks::reschedule);
        }
    }
}
