package io.github.conclavehq.conclave;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReadWriteLock;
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
 * <p>Calls are retried on all nodes, and a write takes effect once. They fail with a {@link ConclaveException}.
 */
public final class Conclave implements AutoCloseable {
    private final Locks locks;
    private final Leases leases;
    private final Caller caller;

    Conclave(Rpc rpc) {
        this(new Locks(new Leases(rpc)), rpc.config.timeoutMs());
    }

    private Conclave(Locks locks, double timeoutMs) {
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

    /** Returns a view whose calls are retried for another time. Closing it closes this client. */
    public Conclave withTimeout(Duration timeout) {
        return new Conclave(locks, Args.millis("the timeout", timeout, 1, Args.YEAR_MS));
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

    /** Writes a key, and returns the revision. */
    public long put(String key, String value, Guard... guards) {
        return put(key, Values.of(value), guards);
    }

    /** Writes a key, and returns the revision. */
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

    /** Deletes a key, and reports whether it existed. */
    public boolean delete(String key, Guard... guards) {
        return delete(Span.key(key), guards) > 0;
    }

    /** Deletes the keys of a span, and returns their number. */
    public long delete(Span span, Guard... guards) {
        return caller.call(new Wire.DeleteRequest().span(span.wire).guards(Guard.toWire(guards))).deleted;
    }

    /** Begins a transaction. */
    public Txn txn() {
        return new Txn(caller);
    }

    /** Delivers each change that is made after this call has returned, once and in order. */
    public Watch<WatchEvent> watch(Span span) {
        return watch(span, 0);
    }

    /** Delivers the changes from a revision on. It fails with {@link Reason#COMPACTED} if they are gone. */
    public Watch<WatchEvent> watch(Span span, long fromRevision) {
        return KeyWatch.open(caller, span, fromRevision);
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

    /** Runs code under an exclusive lock, as {@link Mutex#call} does. */
    public <T extends @Nullable Object, E extends Throwable> T withLock(String name, Task<Hold, T, E> code) throws E {
        return mutex(name).call(code);
    }

    /** Returns an exclusive lock. */
    public Mutex mutex(String name) {
        return new Mutex(locks, name);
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
        return new Election(leases, caller, name, "", 0, 0);
    }

    /** Returns a queue. */
    public JobQueue queue(String name) {
        return new JobQueue(leases, caller, name);
    }

    /** Returns the headers that {@link ClientBuilder#jobHeaders} gives a job of the calling thread. */
    public Map<String, String> jobHeaders() {
        return Map.copyOf(caller.rpc().config.jobHeaders().get());
    }

    /** Returns a schedule. */
    public Schedule schedule(String name) {
        return new Schedule(caller, name, "", Schedule.Missed.ONE, false);
    }

    /** Returns the registry of services. */
    public Registry registry() {
        return new Registry(leases, caller);
    }

    /** Returns a counter. */
    public Counter counter(String name) {
        return new Counter(caller, name);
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
        if (Block.grants().stream().anyMatch(grant -> grant.holding.lease.rpc == rpc)) {
            Thread closer = new Thread(leases::close, "conclave-close");
            closer.setDaemon(false); // the JVM must not exit before the grants are released
            closer.start();
        } else {
            leases.close();
        }
    }
}
