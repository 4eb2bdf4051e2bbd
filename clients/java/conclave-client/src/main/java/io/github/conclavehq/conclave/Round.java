package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** A party's entry in a round of a barrier. Its token is the number of the round. */
public final class Round extends Grant implements AutoCloseable {
    private final Barrier barrier;
    /** Gives up the entry. It is no {@link Tenure} itself, because it excludes nobody. */
    private final Tenure entry;

    Round(Barrier barrier, Wait.Won won) {
        super(won.state());
        this.barrier = barrier;
        entry = new Hold(won, false, "barrier", null);
    }

    /**
     * Leaves the round, and waits until all others have left. If that wait fails, this party has still left. Further
     * calls do nothing.
     *
     * @throws LostException if the round was broken, or the session was lost
     * @throws BusyException if the others have not left in time
     */
    public void leave() {
        if (!Block.grants().contains(this)) {
            state.blocks.drain();
        }
        if (!state.held()) {
            entry.release();
        } else if (entry.end()) {
            awaitOthers();
        }
    }

    private void awaitOthers() {
        Lease lease = state.lease;
        state.release = barrier.leave(lease, token());
        String subject = "leaving " + barrier;
        try (Wait wait = barrier.newWait(subject)) {
            Wire.LeaveBarrierRequest request =
                    barrier.leave(lease, token()).waitField(wait.duration()).waitForever(wait.forever());
            wait.await(new Session(lease), same -> request);
            entry.releasedByTxn();
        } catch (ConclaveException e) {
            // The request may not have arrived. Its cancellation must end before this session can enter again.
            lease.rpc.threads.run(() -> {
                try {
                    lease.seats.take(List.of(subject), false, new Signal()).close();
                } finally {
                    entry.releaseInBackground();
                }
            });
            throw Errors.is(e, Reason.NOT_HELD, Reason.WAIT_CANCELED) ? state.key.loss("the round was broken") : e;
        }
    }

    /** Ends the block of {@link Barrier#call}, and returns its loss. */
    @Nullable
    ConclaveException finish(boolean failed) {
        state.blocks.drain();
        if (failed || !state.held()) {
            return entry.leave();
        }
        try {
            leave();
            return null;
        } catch (LostException e) {
            return e;
        } catch (ConclaveException e) {
            e.leftBlock();
            throw e;
        }
    }

    /**
     * Gives up, unless the party has left. It then counts as lost.
     *
     * @throws LostException if the round was broken, or the session was lost
     */
    @Override
    public void close() {
        if (!Block.grants().contains(this)) {
            state.blocks.drain();
        }
        entry.release();
    }
}
