package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.error.Errors;
import io.github.conclavehq.conclave.internal.error.Signal;
import io.github.conclavehq.conclave.internal.session.Acquisition;
import io.github.conclavehq.conclave.internal.session.GrantKey;
import io.github.conclavehq.conclave.internal.session.Lease;
import io.github.conclavehq.conclave.internal.session.Leases;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.util.Time;
import io.github.conclavehq.conclave.internal.wire.Values;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/** Elects one leader among the candidates. It is immutable, and its options return a changed copy. */
public final class Election {
    /** How long an observer trusts a stream without a message. */
    private static final double IDLE_MS = 30_000;

    private final Leases leases;
    private final Caller caller;
    private final String name;
    private final String value;
    private final int priority;
    private final long ttlMs;
    private final @Nullable Duration timeLimit;

    Election(
            Leases leases,
            Caller caller,
            String name,
            String value,
            int priority,
            long ttlMs,
            @Nullable Duration timeLimit) {
        this.leases = leases;
        this.caller = caller;
        this.name = Args.name("the name of an election", name);
        this.value = Objects.requireNonNull(value);
        this.priority = priority;
        this.ttlMs = ttlMs;
        this.timeLimit = timeLimit;
    }

    /** Sets what observers see, such as an address. */
    public Election value(String text) {
        return new Election(leases, caller, name, text, priority, ttlMs, timeLimit);
    }

    /** Sets the priority, from -1000 to 1000. The candidate with the highest one leads next. */
    public Election priority(int rank) {
        return new Election(leases, caller, name, value, rank, ttlMs, timeLimit);
    }

    /** Sets how long a term outlasts a leader that has crashed. Default: the client's TTL. */
    public Election ttl(Duration ttl) {
        return new Election(leases, caller, name, value, priority, Lease.Settings.ttl(ttl), timeLimit);
    }

    /** Ends a term with {@link Reason#TIME_LIMIT} after this long without a call of {@link Term#extend}. Default: no limit. */
    public Election timeLimit(Duration limit) {
        return new Election(leases, caller, name, value, priority, ttlMs, Tenure.checkedLimit(limit));
    }

    /**
     * Runs code whenever this process leads, and campaigns again after a loss or an outage. The loop resigns and ends
     * when the code returns or fails while it still leads.
     */
    public Candidacy start(Action<Term, ?> lead) {
        return startCalling(Ending.taskOf(lead));
    }

    /** Like {@link #start(Action)}, for code that may return a future. */
    public Candidacy startCalling(Task<Term, ?, ?> lead) {
        leases.settings(ttlMs); // rejects a TTL that is too short
        Candidacy candidacy = new Candidacy(leases, this, Objects.requireNonNull(lead));
        candidacy.launch();
        return candidacy;
    }

    /** Keeps each term until it is lost or the loop stops. Run code in it with {@link Candidacy#term}. */
    public Candidacy start() {
        return start(term -> term.sleep(Duration.ofSeconds(Long.MAX_VALUE)));
    }

    /**
     * Waits to become the leader. The caller must close the term, which until then {@link Term#isAttached fences} the
     * calling thread's SQL.
     *
     * @throws LostException if the session was lost during the wait
     * @throws UnavailableException if no session could be opened
     */
    public Term campaign() {
        return Attachments.attach(campaign(Time.FOREVER, leases.rpc.closing));
    }

    /** Like {@link #campaign}, but returns nothing if another candidate still leads after a time. */
    public Optional<Term> tryCampaign(Duration timeout) {
        return Mutex.unlessBusy(() -> Attachments.attach(campaign(Args.timeout(timeout), leases.rpc.closing)));
    }

    Term campaign(double timeoutMs, Signal end) {
        if (timeoutMs == Time.FOREVER && Block.grants().stream().anyMatch(this::isCurrentTerm)) {
            throw Errors.of(
                    Reason.DEADLOCK, "deadlock: the caller leads " + this + ", and waits for its own term to end");
        }
        try (Wait wait = new Wait(leases, List.of("the leadership of \"" + name + "\""), timeoutMs, end)) {
            return new Term(wait.acquire(null, ttlMs, false, lease -> plan(lease, wait)), timeLimit);
        }
    }

    private boolean isCurrentTerm(Grant grant) {
        return grant instanceof Term
                && grant.name().equals(name)
                && grant.state.lease.rpc == leases.rpc
                && grant.isHeld();
    }

    private Acquisition.Plan<?> plan(Lease lease, Wait wait) {
        return new Acquisition.Plan<>(
                new Wire.CampaignRequest()
                        .name(name)
                        .separate(true)
                        .leaseId(lease.id)
                        .card(lease.card)
                        .value(Values.of(value))
                        .priority(priority)
                        .timeLimit(timeLimit)
                        .waitField(wait.duration())
                        .waitForever(wait.forever()),
                wait.blocks(),
                won -> Tenure.withLimit(
                        timeLimit, won.timeLimit, List.of(new GrantKey(Wire.LostKind.ELECTION, name, won.term, 0, 0))),
                won -> won.lost,
                key -> new Wire.ResignRequest().name(name).term(key.token()));
    }

    /** Returns the current leader. */
    public Optional<Leader> leader() {
        Wire.Election election =
                caller.call(new Wire.GetElectionRequest().name(name).candidates(1)).election;
        return Leader.of(election == null ? null : election.leader);
    }

    /**
     * Ends the current term, whose leader is told the reason. The next term begins once that has stopped, or after its
     * TTL. This needs the permission to administer the election.
     *
     * @throws ConclaveException with {@link Reason#NO_LEADER} if nobody leads
     */
    public void handOver(String reason) {
        handOver("", reason);
    }

    /**
     * Like {@link #handOver(String)}, but the candidate with an identity leads next.
     *
     * @throws ConclaveException also if there is no such candidate
     */
    public void handOver(String to, String reason) {
        Wire.HandOverRequest request = new Wire.HandOverRequest().name(name).to(Objects.requireNonNull(to));
        caller.call(this, request.reason(Args.name("the reason", reason)).actor(leases.rpc.config.identity()));
    }

    /** Reports whether a candidate waits for the next term. */
    public boolean hasCandidates() {
        Wire.Election election =
                caller.call(new Wire.GetElectionRequest().name(name).candidates(1)).election;
        return election != null && !election.candidates.isEmpty();
    }

    /** Delivers the current leader, and then each change of the leader or its value. */
    public Watch<Optional<Leader>> observe() {
        AtomicReference<List<Long>> known = new AtomicReference<>();
        return Watch.of(leases.rpc, () -> new Wire.ObserveElectionRequest().name(name), IDLE_MS, message -> {
            Wire.Leader leader = message.leader;
            // A recreated cluster repeats terms and revisions, but not leases.
            List<Long> state = leader == null ? List.of() : List.of(leader.leaseId, leader.term, leader.revision);
            return state.equals(known.getAndSet(state)) ? List.of() : List.of(Leader.of(leader));
        });
    }

    @Override
    public String toString() {
        return "election \"" + name + "\"";
    }
}
