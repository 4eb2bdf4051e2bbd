package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.session.GrantState;
import io.github.conclavehq.conclave.internal.util.Backoff;
import io.github.conclavehq.conclave.internal.util.Threads;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Starts, stops and yields the partitions of one membership; see docs/contributing/client-protocol.md. Only its runners
 * use other threads.
 */
final class Dispatcher {
    /** Lengthens the backoff of a retry for a partition's code, to at most 10 s. */
    private static final double RESTART_FACTOR = 10;
    /** How long a call must last to reset that backoff. */
    private static final double STEADY_MS = 10_000;
    /** How long a stopping member waits for all calls, before it yields partitions one by one. */
    private static final double LEAVE_TOGETHER_MS = 200;

    private static final CompletableFuture<?> ENDED = CompletableFuture.completedFuture(null);

    private final Member member;
    private final Membership loop;
    private final Task<Partition, ?, ?> work;
    /** The signal that stops each runner. */
    private final Map<Integer, Signal> owned = new HashMap<>();
    /** The end of the last runner of each partition. */
    private final Map<Integer, CompletableFuture<?>> runners = new HashMap<>();

    private final Queue<Wire.PartitionRange> ended = new ConcurrentLinkedQueue<>();
    private volatile CompletableFuture<@Nullable Void> wake = new CompletableFuture<>();
    private Map<Integer, Long> surplus = Map.of();
    private long revision;
    private volatile long generation;
    /** The membership. Unlike the grant of a share, it outlasts a rebalance. Its signal stops all calls. */
    private final GrantState held;

    private final Wire.Group first;

    Dispatcher(Member member, Membership loop, Task<Partition, ?, ?> work) {
        this.member = member;
        this.loop = loop;
        this.work = work;
        first = member.read(0, loop.stop);
        held = member.admit(first.members.get(0), 1);
    }

    /** Throws why it has to stop, once all calls have ended, also if the session is lost. */
    void run() {
        Consumer<ConclaveException> halt = held.signal::abort;
        loop.stop.listen(halt);
        try {
            member.lease().grants.confirm(List.of(held), held.signal, Time.FOREVER); // the response may be late
            follow(first, held.signal);
        } catch (ConclaveException e) {
            if (e instanceof LostException && member.lease().alive()) {
                held.displace(e);
            }
            throw e;
        } finally {
            loop.stop.remove(halt);
            halt.accept(Errors.of(Reason.STOPPED, loop + " is stopping"));
            awaitCalls();
        }
    }

    private void awaitCalls() {
        CompletableFuture<?> idle = Threads.all(runners.values());
        try (Signal busy = new Signal(member.lease().lifetime)) {
            idle.thenRun(() -> busy.abort(Errors.RELEASED));
            busy.pause(LEAVE_TOGETHER_MS);
            try {
                if (!busy.aborted() && held.held()) {
                    member.giveUp(List.of(), true, busy);
                    follow(member.read(revision, busy), busy);
                }
            } catch (ConclaveException e) { // the leave gives up all partitions
                loop.rpc.log.debug(loop + " yields no more partitions: " + e.getMessage());
            }
        }
        Threads.join(idle, Time.FOREVER); // the next membership could be given a partition that is still running
    }

    /** Applies each share, until the signal aborts or a request fails. */
    private void follow(Wire.Group start, Signal signal) {
        for (Wire.Group group = start; ; group = member.read(revision, signal)) {
            Wire.GroupMember share = group.members.get(0);
            GrantState version = member.admit(share, 0);
            try (Signal changed = new Signal(signal, version.signal)) {
                if (revision == 0) { // the loss stream may have opened too late
                    member.lease().grants.confirm(List.of(version), signal, Time.FOREVER);
                }
                generation = group.generation;
                apply(share);
                yieldUntil(changed, signal);
                signal.check();
                version.checkHeld();
            } finally {
                version.end(Errors.RELEASED);
            }
        }
    }

    /** Starts the new partitions of a share, and stops its surplus. */
    private void apply(Wire.GroupMember share) {
        revision = share.revision;
        surplus = Share.tokensOf(share.surplus);
        ConclaveException moves =
                Errors.of(Reason.PARTITIONS_CHANGED, "the partition moves to another member of " + member.group());
        surplus.forEach((number, token) -> {
            start(number, token);
            owned.get(number).abort(moves);
        });
        Share.tokensOf(share.partitions).forEach(this::start);
    }

    private void yieldUntil(Signal changed, Signal signal) {
        while (!changed.aborted()) {
            wake = new CompletableFuture<>();
            List<Wire.PartitionRange> batch = new ArrayList<>();
            for (Wire.PartitionRange one; !changed.aborted() && (one = ended.poll()) != null; ) {
                owned.remove(one.first).close();
                if (surplus.containsKey(one.first)) {
                    batch.add(one);
                } else { // a later rebalance has left it here
                    start(one.first, one.token);
                }
            }
            if (batch.isEmpty()) {
                changed.await(wake, Time.FOREVER);
            } else {
                member.giveUp(batch, false, signal);
            }
        }
    }

    /** Starts the runner of a partition, unless it has one. One that is surplus ends at once. */
    private void start(int number, long token) {
        if (owned.containsKey(number)) {
            return;
        }
        Signal stop = new Signal(held.signal);
        CompletableFuture<?> done = ENDED;
        if (!surplus.containsKey(number)) {
            String name = "conclave partition " + number + " of " + member.group();
            done = CompletableFuture.runAsync(
                    () -> repeat(number, token, stop), task -> new Thread(null, task, name, 0, false).start());
        }
        owned.put(number, stop);
        runners.put(number, done);
        done.whenComplete((none, error) -> {
            ended.add(new Wire.PartitionRange().first(number).last(number).token(token));
            wake.complete(null);
        });
    }

    private void repeat(int number, long token, Signal stop) {
        for (Backoff backoff = new Backoff(); !stop.aborted(); ) {
            double began = Time.ms();
            call(new Partition(held.child(), number, token, generation), stop);
            if (Time.ms() - began > STEADY_MS) {
                backoff.reset();
            }
            CompletableFuture<ConclaveException> stopped = new CompletableFuture<>();
            Consumer<ConclaveException> note = stopped::complete;
            stop.listen(note);
            Threads.join(stopped, RESTART_FACTOR * backoff.next(0)); // the code's other threads may interrupt this one
            stop.remove(note);
            Thread.interrupted();
        }
    }

    private void call(Partition partition, Signal stop) {
        Rpc rpc = loop.rpc;
        GrantState state = partition.state;
        Consumer<ConclaveException> signal = state.signal::abort;
        stop.listen(signal);
        partition.loop = loop;
        Observed.reportLoss(
                rpc, state.lifetime, ClientObserver.Type.BLOCK_LOST, partition.name(), partition.kind, null);
        Observed observed = Observed.start(rpc, ClientObserver.Type.BLOCK, partition.name(), partition.kind);
        Ending<?> ending;
        try {
            ending = Ending.run(partition, observed.around(work));
            loop.ran = true;
        } catch (ConclaveException e) { // the signal has come before its start
            ending = new Ending<>(null, e, false, null);
        }
        Throwable error = Candidacy.isSignal(ending.failure(), state) ? null : ending.failure();
        if (ending.failure() != null) { // its tasks would keep the partition
            state.signal.abort(
                    Errors.of(Reason.STOPPED, "the code of partition " + partition.number() + " has failed"));
        }
        state.blocks.drain();
        observed.endBlock(state.loss() instanceof LostException lost ? lost : null, error);
        stop.remove(signal);
        state.end(Errors.RELEASED);
        if (ending.lazy() || error instanceof Error) { // no restart can fix it
            loop.failure = error;
            loop.stop();
        } else if (error != null) {
            rpc.log.warn(
                    "the code of partition " + partition.number() + " of " + member.group() + " has failed", error);
        }
    }
}
