package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Election;
import io.github.conclavehq.conclave.Term;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/**
 * The term of a process whose calls come from no schedule. It outlasts them by a minute, so that the other processes
 * skip an event that has run here. It ends earlier for a process with a schedule, because only those wait as candidates.
 */
final class Stint {
    /** The leader's value during such a term. */
    static final String VALUE = "without a schedule";

    private static final Log LOG = LogFactory.getLog(Stint.class);
    private static final Duration KEPT = Duration.ofMinutes(1);

    private final Election election;
    /** Concurrent calls share one attempt, because the second would find the first one's term. */
    private volatile CompletableFuture<Optional<Term>> attempt = CompletableFuture.completedFuture(Optional.empty());

    private int calls;
    private long lastCall;

    Stint(Election election) {
        this.election = election.value(VALUE);
    }

    Optional<Term> term() {
        return attempt.exceptionally(e -> Optional.empty())
                .getNow(Optional.empty())
                .filter(Term::isHeld);
    }

    /** Begins a call, and returns the term unless another process leads. {@link #end} must follow in any case. */
    Optional<Term> begin() {
        CompletableFuture<Optional<Term>> fresh = new CompletableFuture<>();
        CompletableFuture<Optional<Term>> shared;
        synchronized (this) {
            calls++;
            attempt = attempt.isDone() && term().isEmpty() ? fresh : attempt;
            shared = attempt;
        }
        if (shared == fresh) {
            fresh.completeAsync(this::campaign, Runnable::run);
        }
        try {
            return shared.join();
        } catch (CompletionException e) {
            throw e.getCause() instanceof RuntimeException cause ? cause : e;
        }
    }

    synchronized void end() {
        calls--;
        lastCall = System.nanoTime();
    }

    private Optional<Term> campaign() {
        Optional<Term> won = election.tryCampaign(Duration.ZERO);
        won.ifPresent(term -> {
            term.detach(); // it outlasts the call
            Thread keeper = new Thread(null, () -> keep(term), "conclave " + term, 0, false);
            keeper.setDaemon(true);
            keeper.start();
        });
        return won;
    }

    private void keep(Term term) {
        try (term) { // which waits for the calls that still run
            do {
                term.sleep(Duration.ofSeconds(1));
            } while (isInUse() && !isAwaited());
        } catch (ConclaveException e) { // a call reports a loss, and a release continues in the background
            LOG.debug(term + " has ended", e);
        }
    }

    private synchronized boolean isInUse() {
        return calls > 0 || System.nanoTime() - lastCall < KEPT.toNanos();
    }

    private boolean isAwaited() {
        try {
            return election.hasCandidates();
        } catch (ConclaveException e) {
            LOG.debug("cannot read the candidates of " + election, e);
            return false;
        }
    }
}
