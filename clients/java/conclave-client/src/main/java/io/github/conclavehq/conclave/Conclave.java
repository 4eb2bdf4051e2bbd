package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Call;
import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.call.Rpc;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.registry.FollowedService;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.RawRequest;
import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReadWriteLock;
import java.util.stream.Stream;
import kotlin.internal.LowPriorityInOverloadResolution;
import org.jspecify.annotations.Nullable;

/**
 * A client of a Conclave cluster. It is safe for concurrent use, so an application needs only one.
 *
 * <pre>{@code
 * try (Conclave client = Conclave.connect()) {
 *     client.withLock("invoice/42", hold -> client.put("invoice/42/state", "sent", hold.guard()));
 * }
 * }</pre>
 *
 * <p>Calls are retried on all nodes, and a write takes effect once. The calls of all classes can throw these
 * subclasses of {@link ConclaveException}, which itself stands for the server's other rejections:
 *
 * <ul>
 *   <li>{@link UnavailableException} if no node has served the request in time, and it had no effect
 *   <li>{@link OutcomeUnknownException} if a write may or may not have taken effect
 *   <li>{@link AuthException} if the credentials are wrong, or a permission is missing
 * </ul>
 *
 * <p>An invalid argument causes an {@link IllegalArgumentException}.
 */
@SuppressWarnings("overloads") // a Task is a Code, so Java prefers it
public final class Conclave implements AutoCloseable {
    private final LocalLocks locks;
    private final Leases leases;
    private final Caller caller;
    private final Map<Balancer.Key, Balancer> balancers;

    static {
        FollowedService.install((client, service) -> Balancer.follow(((Conclave) client).caller.rpc(), keyOf(service)));
    }

    Conclave(Rpc rpc) {
        this(new LocalLocks(new Leases(rpc)), new ConcurrentHashMap<>(), rpc.config.timeoutMs());
    }

    private Conclave(LocalLocks locks, Map<Balancer.Key, Balancer> balancers, double timeoutMs) {
        this.balancers = balancers;
        this.locks = locks;
        leases = locks.leases;
        caller = new Caller(leases.rpc, timeoutMs);
    }

    /** Returns a client with the settings of the {@code CONCLAVE_*} variables. It connects when it is first used. */
    public static Conclave connect() {
        return builder().build();
    }

    /** Returns the settings of a new client. */
    public static ClientBuilder builder() {
        return new ClientBuilder();
    }

    /** Returns a client whose calls are retried for another time. Closing it closes this client. */
    public Conclave withTimeout(Duration timeout) {
        return new Conclave(locks, balancers, Args.millis("the timeout", timeout, 1, Args.YEAR_MS));
    }

    /** Reads a key. */
    public Optional<KeyValue> get(String key) {
        return Optional.ofNullable(caller.call(new Wire.GetRequest().key(Args.name("the key", key))).kv)
                .map(KeyValue::new);
    }

    /** Reads all keys of a span at one revision. */
    public Listing list(Span span) {
        return Listing.read(caller, span);
    }

    /**
     * Writes a key, and returns the revision.
     *
     * @throws LostException if a guard has failed
     */
    public long put(String key, String value, Guard... guards) {
        return put(key, Values.of(value), guards);
    }

    /**
     * Writes a key, and returns the revision.
     *
     * @throws LostException if a guard has failed
     */
    public long put(String key, byte[] value, Guard... guards) {
        return put(key, Values.of(value), guards);
    }

    private long put(String key, Wire.Value value, Guard... guards) {
        return caller.call(new Wire.PutRequest()
                        .key(Args.name("the key", key))
                        .value(value)
                        .guards(Guard.toWire(guards)))
                .revision;
    }

    /**
     * Deletes a key, and reports whether it existed.
     *
     * @throws LostException if a guard has failed
     */
    public boolean delete(String key, Guard... guards) {
        return delete(Span.key(key), guards) > 0;
    }

    /**
     * Deletes the keys of a span, and returns their number.
     *
     * @throws LostException if a guard has failed
     */
    public long delete(Span span, Guard... guards) {
        return caller.call(new Wire.DeleteRequest().span(span.wire).guards(Guard.toWire(guards))).deleted;
    }

    /** Begins a transaction. */
    public Txn txn() {
        return new Txn(caller);
    }

    /**
     * Delivers each change that is made after this call has returned, once and in order.
     *
     * @throws UnavailableException if no node has opened the watch in time
     */
    public Watch<WatchEvent> watch(Span span) {
        return watch(span, 0);
    }

    /** Delivers the changes from a revision on. It fails with {@link Reason#COMPACTED} if they are gone. */
    public Watch<WatchEvent> watch(Span span, long fromRevision) {
        return KeyWatch.open(caller, span, fromRevision);
    }

    /**
     * Loads the keys with a prefix, and follows them until the result is closed.
     *
     * @throws UnavailableException if they could not be loaded in time
     */
    public View<KeyState> view(String prefix) {
        return view(prefix, state -> state);
    }

    /**
     * Like {@link #view(String)}, with a parser. The view keeps its last value while that rejects the newest state.
     *
     * @throws RuntimeException that of the parser if it rejects the first state; a checked one is the cause of a
     *     {@link ConclaveException}
     */
    public <T> View<T> view(String prefix, View.Parser<T> parser) {
        return new View<>(caller, prefix, parser);
    }

    /** Creates a lease that nobody renews, for keys that expire after 100 ms to 24 h, and returns its ID. */
    public long grantLease(Duration ttl) {
        Wire.GrantLeaseRequest request = new Wire.GrantLeaseRequest().ttl(Duration.ofMillis(Lease.Settings.ttl(ttl)));
        return new Call<>(caller.rpc(), request)
                .opensSession()
                .timeout(caller.timeoutMs())
                .run()
                .leaseId;
    }

    /** Opens a session, which the caller must close. */
    public Session openSession(Duration ttl) {
        return new Session(
                leases.open(leases.settings(Lease.Settings.ttl(ttl)), caller.rpc().closing, caller.timeoutMs()));
    }

    /**
     * Runs code under an exclusive lock, as {@link Mutex#call(Task)} does.
     *
     * @throws LostException if the lock was lost before its release
     * @throws BusyException if the wait would be a deadlock
     */
    @LowPriorityInOverloadResolution
    public <T extends @Nullable Object, E extends Throwable> T withLock(String name, Task<Hold, T, E> code) throws E {
        return mutex(name).call(code);
    }

    /** Is {@link #withLock(String, Task)} for Kotlin. */
    public <T extends @Nullable Object> T withLock(String name, Code<Hold, T> code) throws Throwable {
        return mutex(name).call(code);
    }

    /** Returns an exclusive lock. */
    public Mutex mutex(String name) {
        return new Mutex(locks, caller, List.of(Args.name("the name of a lock", name)));
    }

    /** Returns up to 16 locks that are taken together, or not at all. The loss of one is the loss of the whole hold. */
    public Mutex locks(String... names) {
        Args.count("the number of locks", names.length, 16);
        return new Mutex(
                locks,
                caller,
                Stream.of(names)
                        .map(name -> Args.name("the name of a lock", name))
                        .distinct()
                        .toList());
    }

    /** Returns a barrier for a number of parties, which must be the same for all of them. */
    public Barrier barrier(String name, int parties) {
        return new Barrier(leases, name, parties, Barrier.OnLoss.WAIT, 0, Time.FOREVER);
    }

    /** Returns a group that divides up to 4096 partitions among its members, which must all name the same number. */
    public Partitions partitions(String name, int of) {
        return new Partitions(leases, name, of, 1, "", 0);
    }

    /** Returns a lock that a number of holders can have at a time. */
    public Mutex semaphore(String name, int slots) {
        return mutex(name).slots(slots);
    }

    /** Returns an exclusive lock, as {@link Mutex#asLock} does. */
    public Lock lock(String name) {
        return mutex(name).asLock();
    }

    /** Returns the two sides of a lock. A thread cannot have both, and its read lock is not reentrant. */
    public ReadWriteLock readWriteLock(String name) {
        return new ThreadLock.Pair(mutex(name).shared().asLock(), lock(name));
    }

    /** Returns an election. */
    public Election election(String name) {
        return new Election(leases, caller, name, "", 0, 0, null);
    }

    /** Returns a queue. */
    public JobQueue queue(String name) {
        return new JobQueue(leases, caller, name);
    }

    /** Returns the headers that the observer and {@link ClientBuilder#jobHeaders} give a job of the calling thread. */
    public Map<String, String> jobHeaders() {
        return Sends.during(caller.rpc(), sends -> Map.copyOf(sends.headers("")));
    }

    /** Returns a schedule. */
    public Schedule schedule(String name) {
        return new Schedule(caller, name, "", Schedule.Missed.ONE, false);
    }

    /** Returns the registry of services. */
    public Registry registry() {
        return new Registry(leases, caller);
    }

    /** Returns the balancer of a service, which is always the same. */
    public Balancer balancer(String service) {
        return Balancer.of(caller.rpc(), balancers, keyOf(service));
    }

    private static Balancer.Key keyOf(String service) {
        return new Balancer.Key(Args.name("the name of a service", service), "", Map.of());
    }

    /** Returns a counter. */
    public Counter counter(String name) {
        return new Counter(leases, caller, name);
    }

    /** Deletes the counters with a prefix, except those that have issued IDs, and returns their number. */
    public long deleteCounters(String prefix) {
        long deleted = 0;
        String after = "";
        do {
            Wire.DeleteCountersResponse step = caller.call(new Wire.DeleteCountersRequest()
                    .name(Objects.requireNonNull(prefix))
                    .prefix(true)
                    .after(after));
            deleted += step.deleted;
            after = step.next;
        } while (!after.isEmpty());
        return deleted;
    }

    /** Returns a rate limit with a number of tokens in each period, unless an administrator has set its rate. */
    public RateLimit rateLimit(String name, int tokens, Duration period) {
        return new RateLimit(caller, name, RateLimit.rate(tokens, period));
    }

    /**
     * Makes any unary call of the API, such as {@code QueueFlowService/PauseQueue}, with its request and response in
     * JSON. The client adds the namespace and the request ID. An attempt has at most 5 s, so do not use it to wait.
     */
    public String call(String method, String json) {
        return caller.call(new RawRequest(method, json));
    }

    /**
     * Signals all blocks, stops all loops, and releases each grant when its blocks have ended. It waits a few seconds
     * at most, also during an outage. Called from a block, it returns at once, and the rest happens in the background.
     */
    @Override
    public void close() {
        Rpc rpc = caller.rpc();
        rpc.closing.abort(Errors.of(Reason.CLOSED, "the client is closed"));
        Attachments.ofCurrentThread().remove(tenure -> tenure.state.lease.rpc == rpc);
        if (Block.grants().stream().anyMatch(grant -> grant.state.lease.rpc == rpc)) {
            Thread closer = new Thread(leases::close, "conclave-close");
            closer.setDaemon(false); // the JVM must not exit before the grants are released
            closer.start();
        } else {
            leases.close();
        }
    }
}
