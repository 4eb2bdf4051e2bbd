package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Call;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.session.GrantKey;
import io.github.conclavehq.conclave.internal.session.GrantState;
import io.github.conclavehq.conclave.internal.session.Seats;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** A hold or a term, which lasts until it is released or lost, or a partition, which only its member gives up. */
public abstract sealed class Tenure extends Grant implements AutoCloseable permits Hold, Term, Partition {
    /** What the observer is told about it. */
    final String kind;

    /** Those of the thread that has acquired it, unless it is detached. */
    volatile @Nullable Attachments attachedTo;

    /** The time limit with which it was granted. */
    final @Nullable Duration timeLimit;

    private final Seats.Seat seat;
    private final AtomicBoolean finished = new AtomicBoolean();
    /** The reason of {@link #invalidate}. The server may still have such a grant. */
    private final AtomicReference<@Nullable ConclaveException> invalidated = new AtomicReference<>();

    Tenure(Wait.Won won, String kind, @Nullable Duration timeLimit) {
        super(won.state());
        this.timeLimit = timeLimit;
        this.kind = kind;
        seat = won.seat();
        state.blocks.count(state.lease.rpc.config.exitOnLoss());
        state.lease.unreleased.add(state);
        state.lifetime.listen(reason -> {
            // After the loss of one lock, the server still has the others.
            if (!needsRelease() && (state.parts.isEmpty() || !state.lease.alive())) {
                seat.close();
            }
        });
        Observed.reportLoss(state.lease.rpc, state.lifetime, ClientObserver.Type.BLOCK_LOST, name(), kind, null);
    }

    /** Is for a grant that the application cannot release. */
    Tenure(GrantState state, String kind) {
        super(state);
        this.kind = kind;
        timeLimit = null;
        seat = Seats.NONE;
        finished.set(true);
    }

    /**
     * Returns the holds and terms under which the calling thread runs: those of its {@link Block#grants blocks}, the
     * exclusive holds that it has taken through {@link Mutex#asLock}, and the open ones that are {@link #isAttached
     * attached} to it. Some may have been lost or released.
     */
    public static List<Tenure> ofCurrentThread() {
        return Stream.of(
                        Block.grants().stream().filter(Tenure.class::isInstance).map(Tenure.class::cast),
                        ThreadLock.locked().stream().filter(Tenure::isExclusive),
                        Attachments.ofCurrentThread().list().stream())
                .<Tenure>flatMap(tenures -> tenures)
                .distinct()
                .toList();
    }

    /**
     * Reports whether it belongs to the thread that has acquired it, whose SQL it fences until it is closed, even after a
     * loss. That applies to an exclusive hold of {@link Mutex#acquire} and a term of {@link Election#campaign}, until
     * {@link #detach} or a release by another thread.
     */
    public final boolean isAttached() {
        return attachedTo != null;
    }

    /**
     * Makes it fence only its blocks. Call this if the thread that has acquired it goes on to unrelated work while it
     * remains open.
     */
    public final void detach() {
        Attachments attachments = attachedTo;
        if (attachments != null) {
            attachments.remove(this::equals);
            attachedTo = null;
        }
    }

    /** Returns the names of all its locks, or that of its election. */
    public final List<String> names() {
        return state.withParts().stream().map(part -> part.key.name()).toList();
    }

    /** Reports whether nobody else has the same token, as other readers and the other slots of a semaphore may. */
    public abstract boolean isExclusive();

    /**
     * Ends the grant as lost, because a resource has seen a higher token. Its blocks are signaled, and it is released
     * as usual in case the server still has it.
     */
    public final void invalidate(String why) {
        invalidated.compareAndSet(null, state.key.loss(why));
        state.missing(invalidated.get());
    }

    /**
     * Restarts its time limit, if it has one. It retries for as long as the grant lasts.
     *
     * @throws LostException if it was lost
     */
    public void extend() {
        extendWithin(Time.FOREVER);
    }

    /** Like {@link #extend()}, but retries only for this long. */
    public void extend(Duration timeout) {
        extendWithin(Args.millis("the timeout", timeout, 1, Args.YEAR_MS));
    }

    private void extendWithin(double timeoutMs) {
        state.checkHeld();
        List<Wire.Grant> grants =
                state.withParts().stream().map(part -> part.key.toWire()).toList();
        try {
            state.lease.call(new Wire.ExtendTimeLimitRequest().grants(grants), state.lifetime, timeoutMs);
        } catch (ConclaveException e) {
            state.checkHeld();
            if (Errors.isGone(e)) {
                verify(); // it throws the cause of the loss
            }
            throw e;
        }
    }

    static Duration checkedLimit(Duration limit) {
        return Duration.ofMillis(Args.millis("the time limit", limit, 100, Args.YEAR_MS));
    }

    /** Returns the keys of a response, unless a node has dropped the time limit of the request. */
    static List<GrantKey> withLimit(@Nullable Duration asked, @Nullable Duration granted, List<GrantKey> keys) {
        if (asked != null && granted == null) {
            throw Errors.of(
                    Reason.NOT_UPGRADED,
                    "a node does not know time limits; upgrade the cluster, and finalize the upgrade");
        }
        return keys;
    }

    /**
     * Releases the grant at once, even if blocks still run. Further calls do nothing. If the cluster is unreachable,
     * it throws after the client's timeout, and the release continues in the background.
     *
     * @throws LostException if the grant had been lost
     * @throws UnavailableException if the release continues in the background; likewise {@link OutcomeUnknownException}
     */
    public final void release() {
        ConclaveException loss;
        try {
            loss = finish();
        } catch (ConclaveException e) {
            throw Errors.about(e, this);
        } finally {
            awaitReport();
        }
        if (loss != null) {
            throw new LostException(loss.reason(), loss.getMessage(), null);
        }
    }

    /**
     * Like {@link #release}, but first waits for the grant's blocks, unless the calling thread is in one.
     *
     * @throws LostException if the grant had been lost
     */
    @Override
    public final void close() {
        if (!finished.get() && !Block.grants().contains(this)) {
            state.blocks.drain();
        }
        release();
    }

    /** Waits for the blocks, releases the grant and returns its loss. A failure of the release is only logged. */
    final @Nullable ConclaveException leave() {
        if (finished.get()) {
            return state.loss();
        }
        state.blocks.drain();
        try {
            return finish();
        } catch (ConclaveException e) {
            state.lease.rpc.log.warn("the release of " + this + " was not confirmed: " + e.getMessage());
            return state.loss();
        }
    }

    /** Returns the loss if the grant was lost, and throws if the release fails. */
    private @Nullable ConclaveException finish() {
        if (!end()) {
            return null;
        }
        ConclaveException found = needsRelease() ? sendRelease() : null;
        return state.loss() != null ? state.loss() : found;
    }

    /** Ends the grant for the application, and reports whether this was the first call to do so. */
    final boolean end() {
        if (finished.getAndSet(true)) {
            return false;
        }
        Attachments attachments = attachedTo;
        if (attachments != null && attachments.isOfCurrentThread()) {
            attachments.remove(this::equals); // the thread's open transaction still depends on it
        } else {
            detach();
        }
        state.blocks.dismiss();
        state.lease.unreleased.remove(state);
        state.lease.abandonment.startIfDue();
        seat.leaving = true;
        if (state.held()) {
            state.end(Errors.RELEASED);
        }
        if (needsRelease()) {
            return true;
        }
        if (state.parts.isEmpty()) {
            state.releaseLost();
        } else {
            state.releaseEach(seat);
        }
        return true;
    }

    final boolean needsRelease() {
        return state.lifetime.reason() == Errors.RELEASED || state.lifetime.reason() == invalidated.get();
    }

    /** Waits until the observer knows of its end. */
    void awaitReport() {}

    /** Records that a transaction has released the grant. */
    final void releasedByTxn() {
        seat.close();
        awaitReport();
    }

    /** Releases the grant on a thread of the client, for as long as the session lasts. */
    final void releaseInBackground() {
        continueRelease(new Call<>(state.lease.rpc, state.release).until(state.lease.validity));
    }

    private @Nullable ConclaveException sendRelease() {
        Call<?> call = new Call<>(state.lease.rpc, state.release).until(state.lease.validity);
        try {
            Object response = call.sendUninterruptibly();
            settle(call, null);
            if (response instanceof Wire.ReleaseLocksResponse released && !released.lost.isEmpty()) {
                return GrantKey.hold(released.lost.get(0).name, token(), 0).loss("it had ended before its release");
            }
            return null;
        } catch (ConclaveException e) {
            if ((Errors.isOutage(e) || Errors.is(e, Reason.INTERRUPTED)) && state.lease.valid()) {
                continueRelease(call);
                throw e;
            }
            settle(call, e);
            // The server may have ended the session before the block had ended.
            if (Errors.isGone(e) || Errors.is(e, Reason.NAMESPACE_NOT_FOUND) || state.lease.endedByServer()) {
                return state.key.loss(e.getMessage());
            }
            throw e;
        }
    }

    private void continueRelease(Call<?> call) {
        state.lease.rpc.threads.run(() -> {
            try {
                call.timeout(Time.FOREVER).send();
                settle(call, null);
            } catch (ConclaveException e) {
                settle(call, e);
            }
        });
    }

    /** Ends a release that is no longer retried. */
    private void settle(Call<?> call, @Nullable ConclaveException error) {
        if (error != null && !Errors.isGone(error)) {
            state.lease.giveUp(this + " could not be released", error);
        }
        call.close();
        seat.close();
    }
}
