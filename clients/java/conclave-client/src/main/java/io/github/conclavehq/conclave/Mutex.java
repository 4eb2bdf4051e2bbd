package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.session.Acquisition;
import io.github.conclavehq.conclave.internal.session.GrantKey;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.locks.Lock;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import kotlin.internal.LowPriorityInOverloadResolution;
import org.jspecify.annotations.Nullable;

/**
 * A lock, several locks, the readers' side of those, or a semaphore. It is an immutable description that any number of threads can use,
 * and its options return a changed copy. Waiters are served in order. An interrupt ends a wait with
 * {@link Reason#INTERRUPTED}.
 */
@SuppressWarnings("overloads") // a Task is a Code, so Java prefers it
public final class Mutex {
    private final LocalLocks locks;
    private final Caller caller;
    private final List<String> names;
    private boolean shared;
    private int slots;
    private long ttlMs;
    private double timeoutMs = Time.FOREVER;
    private @Nullable Duration lockDelay;
    private @Nullable Duration timeLimit;
    private @Nullable Session session;

    Mutex(LocalLocks locks, Caller caller, List<String> names) {
        this.locks = locks;
        this.caller = caller;
        this.names = names;
    }

    private Mutex with(Consumer<Mutex> change) {
        Mutex copy = new Mutex(locks, caller, names);
        copy.shared = shared;
        copy.slots = slots;
        copy.ttlMs = ttlMs;
        copy.timeoutMs = timeoutMs;
        copy.lockDelay = lockDelay;
        copy.timeLimit = timeLimit;
        copy.session = session;
        change.accept(copy);
        return copy;
    }

    /** Shares the lock with other readers. */
    public Mutex shared() {
        return with(copy -> copy.shared = true);
    }

    Mutex slots(int count) {
        return shared().with(copy -> copy.slots = Args.count("the number of slots", count, Integer.MAX_VALUE));
    }

    /** Sets how long the lock outlasts a holder that has crashed. Default: the client's TTL. */
    public Mutex ttl(Duration ttl) {
        return with(copy -> copy.ttlMs = Lease.Settings.ttl(ttl));
    }

    /** Sets how long to wait before a {@link BusyException}. Zero does not wait. Default: no limit. */
    public Mutex timeout(Duration timeout) {
        return with(copy -> copy.timeoutMs = Args.timeout(timeout));
    }

    /** Keeps others from the lock for a time, of at most a minute, after a hold has ended without a release. */
    public Mutex lockDelay(Duration delay) {
        return with(copy -> copy.lockDelay = Duration.ofMillis(Args.millis("the lock-delay", delay, 0, 60_000)));
    }

    /**
     * Ends a hold with {@link Reason#TIME_LIMIT} after this long without a call of {@link Hold#extend}. A thread that
     * takes the lock again cannot set another limit. Default: no limit.
     */
    public Mutex timeLimit(Duration limit) {
        return with(copy -> copy.timeLimit = Tenure.checkedLimit(limit));
    }

    /** Takes the lock in a session, whose TTL then applies. */
    public Mutex session(Session owner) {
        return with(copy -> copy.session = owner.of(locks.leases));
    }

    /**
     * Runs code under the lock, and releases that when the code and the tasks of {@link Hold#executor} have ended. A
     * thread can take an exclusive lock again. The code's exception passes through unchanged, and a failed release is
     * only logged. {@link ConclaveException#ran} tells whether an error of the client has come after the code's start.
     *
     * @throws LostException if the lock was lost before its release
     * @throws BusyException if the lock was not granted in time, or the wait would be a deadlock
     * @throws UnavailableException if no session could be opened
     */
    @LowPriorityInOverloadResolution
    public <T extends @Nullable Object, E extends Throwable> T call(Task<Hold, T, E> code) throws E {
        Objects.requireNonNull(code);
        LocalLocks.Owned owned = own(timeoutMs);
        return Ending.<Hold, T, E>observe(owned.hold, kind(), code, failed -> disown(owned));
    }

    /** Is {@link #call(Task)} for Kotlin. */
    public <T extends @Nullable Object> T call(Code<Hold, T> code) throws Throwable {
        return call((Task<Hold, T, Throwable>) code::call);
    }

    /** Like {@link #call(Task)}, for code without a result. */
    @LowPriorityInOverloadResolution
    public <E extends Throwable> void run(Action<Hold, E> code) throws E {
        call(Ending.taskOf(code));
    }

    /** Is {@link #run(Action)} for Kotlin. */
    public void run(Code.WithoutResult<Hold> code) throws Throwable {
        run((Action<Hold, Throwable>) code::run);
    }

    /**
     * Takes the lock. The hold is not reentrant, and any thread can close it, which one must do even after a loss. Until
     * then, an exclusive hold {@link Hold#isAttached fences} the calling thread's SQL.
     *
     * @throws BusyException if the lock was not granted in time, or the wait would be a deadlock
     * @throws UnavailableException if no session could be opened
     */
    public Hold acquire() {
        return Attachments.attach(acquire(timeoutMs));
    }

    /**
     * Like {@link #acquire}, but does not wait, and returns nothing if the lock is not free.
     *
     * @throws UnavailableException if no session could be opened
     */
    public Optional<Hold> tryAcquire() {
        return unlessBusy(() -> Attachments.attach(acquire(0)));
    }

    /**
     * Returns the lock as a {@link Lock} without conditions, which is reentrant if it is exclusive. Its holds have no
     * block, so nothing signals the thread, and {@code unlock} throws a {@link LostException} after a loss. An exclusive
     * hold fences the thread's SQL as a block does.
     */
    public Lock asLock() {
        return new ThreadLock(this);
    }

    /**
     * Returns the holders and the first 100 waiters.
     *
     * @throws IllegalStateException for several locks
     */
    public LockInfo info() {
        return LockInfo.of(caller.call(new Wire.GetMutexRequest().name(onlyName())).mutex);
    }

    /**
     * Takes the lock from its holders, who are told the reason. The next one gets it once they have stopped, or after
     * their TTL. This needs the permission to administer the lock.
     *
     * @throws LostException with {@link Reason#NOT_HELD} if the lock is free
     * @throws IllegalStateException for several locks
     */
    public void breakHold(String reason) {
        Wire.BreakMutexRequest request =
                new Wire.BreakMutexRequest().name(onlyName()).reason(Args.name("the reason", reason));
        caller.call(this, request.actor(caller.rpc().config.identity()));
    }

    private String onlyName() {
        if (names.size() > 1) {
            throw new IllegalStateException("inspect or break " + this + " one at a time");
        }
        return names.get(0);
    }

    private String kind() {
        return names.size() > 1 ? "locks" : slots > 0 ? "semaphore" : "lock";
    }

    private List<String> subjects() {
        return names.stream().map(name -> "lock \"" + name + "\"").toList();
    }

    static <T> Optional<T> unlessBusy(Supplier<T> request) {
        try {
            return Optional.of(request.get());
        } catch (BusyException e) {
            if (Errors.is(e, Reason.DEADLOCK)) {
                throw e;
            }
            return Optional.empty();
        }
    }

    /** Takes the lock for the calling thread, or counts the exclusive hold that it has. */
    LocalLocks.Owned own(double waitMs) {
        LocalLocks.Owned owned = shared ? null : find(own -> own.hold.isHeld() || own.hold.state.loss() != null);
        if (owned != null) {
            if (owned.task != LocalLocks.taskDepth()) {
                throw new IllegalStateException("another task of a ForkJoinPool holds " + this
                        + " on this thread; take it in the tasks of another executor");
            }
            owned.hold.state.checkHeld();
            if (timeLimit != null && !timeLimit.equals(owned.hold.timeLimit)) {
                throw Errors.of(
                        Reason.INVALID_ARGUMENT, this + ": a re-entry cannot change the time limit of its hold");
            }
            Block.checkGrants();
            owned.count++;
            return owned;
        }
        owned = new LocalLocks.Owned(acquire(waitMs));
        locks.owned().add(owned);
        return owned;
    }

    /** Returns the calling thread's newest hold of this lock that meets a condition. */
    LocalLocks.@Nullable Owned find(Predicate<LocalLocks.Owned> condition) {
        List<LocalLocks.Owned> all = locks.owned();
        for (int i = all.size() - 1; i >= 0; i--) {
            Hold hold = all.get(i).hold;
            if (hold.names().containsAll(names)
                    && hold.isExclusive() != shared
                    && condition.test(all.get(i))
                    && (session == null || session.lease == hold.state.lease)) {
                return all.get(i);
            }
        }
        return null;
    }

    /** Undoes one call of {@link #own}, releases the hold after the last, and returns its loss. */
    @Nullable
    ConclaveException disown(LocalLocks.Owned owned) {
        return --owned.count == 0 && locks.owned().remove(owned) ? owned.hold.leave() : owned.hold.state.loss();
    }

    private Hold acquire(double waitMs) {
        Observed observed = Observed.start(locks.leases.rpc, ClientObserver.Type.LOCK_WAIT, names.get(0), kind());
        try {
            Hold hold = new Hold(request(waitMs), !shared, kind(), timeLimit);
            if (names.size() > 1 && !hold.isHeld()) {
                hold.leave();
                hold.check();
            }
            observed.granted(hold.token()).end(ClientObserver.Outcome.GRANTED, null);
            return hold;
        } catch (RuntimeException | Error e) {
            observed.end(e instanceof ConclaveException own ? outcomeOf(own) : ClientObserver.Outcome.FAILED, e);
            throw e;
        }
    }

    private static ClientObserver.Outcome outcomeOf(ConclaveException error) {
        if (error instanceof BusyException && !Errors.is(error, Reason.DEADLOCK)) {
            return ClientObserver.Outcome.TIMEOUT;
        }
        return Errors.is(
                        error,
                        Reason.INTERRUPTED,
                        Reason.WAIT_CANCELED,
                        Reason.CLOSED,
                        Reason.SESSION_CLOSED,
                        Reason.STOPPED)
                ? ClientObserver.Outcome.CANCELED
                : ClientObserver.Outcome.FAILED;
    }

    private Wait.Won request(double waitMs) {
        List<Wire.HoldRef> keeps = locks.keeps();
        try (Wait wait = new Wait(locks.leases, subjects(), waitMs, locks.leases.rpc.closing)) {
            boolean whole = !shared && names.size() == 1;
            return wait.acquire(
                    session, ttlMs, shared, lease -> whole ? whole(lease, wait, keeps) : parts(lease, wait, keeps));
        }
    }

    private Acquisition.Plan<?> whole(Lease lease, Wait wait, List<Wire.HoldRef> keeps) {
        String name = names.get(0);
        return new Acquisition.Plan<>(
                new Wire.AcquireMutexRequest()
                        .name(name)
                        .separate(true)
                        .leaseId(lease.id)
                        .card(lease.card)
                        .lockDelay(lockDelay)
                        .timeLimit(timeLimit)
                        .waitField(wait.duration())
                        .waitForever(wait.forever())
                        .keeps(keeps),
                wait.blocks(),
                granted ->
                        Tenure.withLimit(timeLimit, granted.timeLimit, List.of(GrantKey.hold(name, granted.token, 0))),
                granted -> granted.lost,
                key -> new Wire.ReleaseMutexRequest().name(name).token(key.token()));
    }

    private Acquisition.Plan<?> parts(Lease lease, Wait wait, List<Wire.HoldRef> keeps) {
        List<Wire.LockPart> parts = names.stream()
                .map(name ->
                        new Wire.LockPart().name(name).units(shared ? 1 : 0).room(slots))
                .toList();
        return new Acquisition.Plan<>(
                new Wire.AcquireLocksRequest()
                        .parts(parts)
                        .separate(true)
                        .leaseId(lease.id)
                        .card(lease.card)
                        .lockDelay(lockDelay)
                        .timeLimit(timeLimit)
                        .waitField(wait.duration())
                        .waitForever(wait.forever())
                        .keeps(keeps),
                wait.blocks(),
                won -> Tenure.withLimit(
                        timeLimit,
                        won.timeLimit,
                        IntStream.range(0, names.size())
                                .mapToObj(i -> GrantKey.hold(
                                        names.get(i), won.token, won.slots.isEmpty() ? 0 : won.slots.get(i)))
                                .toList()),
                won -> won.lost,
                key -> new Wire.ReleaseLocksRequest().holds(List.of(key.toHoldRef())));
    }

    @Override
    public String toString() {
        return String.join(" and ", subjects());
    }
}
