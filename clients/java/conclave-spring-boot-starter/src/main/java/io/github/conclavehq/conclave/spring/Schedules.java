package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.AuthException;
import io.github.conclavehq.conclave.Candidacy;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Election;
import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.Reason;
import io.github.conclavehq.conclave.Term;
import java.time.Duration;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/**
 * Makes the schedules follow the listeners' crons. The processes of one application can differ in those, as during a
 * rolling deployment. So a process with a cron is a candidate in the election that has the schedule's name, and one
 * without it deletes the application's schedule only if nobody leads.
 */
final class Schedules {
    private static final Log LOG = LogFactory.getLog(Schedules.class);
    private static final String OWNER = "spring-application";
    /** For how many TTLs a schedule outlasts a leader or an outage, so that it survives a restart of its processes. */
    private static final int GRACE = 30;

    private final Conclave client;
    private final String application;
    private final Duration ttl;
    /** Stores each schedule that this process wants, by its name. */
    private final Map<String, Consumer<Conclave>> wanted = new HashMap<>();

    private final List<String> unwanted = new ArrayList<>();

    Schedules(Conclave client, String application, Duration ttl) {
        this.client = client;
        this.application = application;
        this.ttl = ttl;
    }

    private static String nameOf(String queue) {
        return "spring/" + queue;
    }

    /** Adds a listener with a cron, and returns the step that stores its schedule. */
    Consumer<Conclave> keep(String queue, String cron, ZoneId zone, NewJob job) {
        Consumer<Conclave> store = via ->
                via.schedule(nameOf(queue)).zone(zone).noOverlap().set(cron, queue, job.header(OWNER, application));
        wanted.put(nameOf(queue), store);
        return store;
    }

    /** Adds a listener without a cron. */
    void drop(String queue) {
        unwanted.add(nameOf(queue));
    }

    /** Begins the work in the background. */
    void runUntil(CompletableFuture<Boolean> stop) {
        wanted.forEach((name, store) -> {
            Candidacy candidacy = client.election(name).start(term -> lead(term, store));
            stop.thenRun(candidacy::stop);
        });
        if (!unwanted.isEmpty()) {
            Thread remover = new Thread(null, () -> removeUntil(stop), "conclave schedule remover", 0, false);
            remover.setDaemon(true);
            remover.start();
        }
    }

    /** The schedule may have been deleted before this term. One that exists may be from a newer version. */
    private void lead(Term term, Consumer<Conclave> store) {
        while (true) {
            try {
                if (ownerOf(term.name()).isEmpty()) {
                    store.accept(client);
                }
                break;
            } catch (AuthException e) {
                break;
            } catch (ConclaveException e) {
                LOG.debug("cannot check the schedule " + term.name(), e);
                term.sleep(ttl);
            }
        }
        term.sleep(ChronoUnit.FOREVER.getDuration());
    }

    private void removeUntil(CompletableFuture<Boolean> stop) {
        List<Removal> left = new ArrayList<>(unwanted.stream().map(Removal::new).toList());
        do {
            left.removeIf(removal -> stop.isDone() || removal.attempt());
        } while (!left.isEmpty()
                && !stop.copy()
                        .completeOnTimeout(false, ttl.toMillis(), TimeUnit.MILLISECONDS)
                        .join());
    }

    /** Returns nothing if there is no such schedule, and an empty text if it names no application. */
    private Optional<String> ownerOf(String name) {
        try {
            return Optional.of(client.schedule(name).get().headers().getOrDefault(OWNER, ""));
        } catch (ConclaveException e) {
            if (e.reason() == Reason.SCHEDULE_NOT_FOUND) {
                return Optional.empty();
            }
            throw e;
        }
    }

    private final class Removal {
        private final String name;
        private boolean own;
        private int attemptsToSkip;

        Removal(String name) {
            this.name = name;
        }

        /** Reports whether nothing is left to do. */
        boolean attempt() {
            try {
                own = ownerOf(name).filter(application::equals).isPresent();
                return !own || deleteIfUnused();
            } catch (AuthException e) {
                if (own) {
                    LOG.warn("the listener of the schedule " + name + " has no cron, but cannot delete it; grant read"
                            + " and write on the queue and the election with that name: " + e.getMessage());
                }
                return true;
            } catch (ConclaveException e) {
                LOG.debug("cannot check the schedule " + name, e);
                attemptsToSkip = GRACE;
                return e.reason() == Reason.INVALID_ARGUMENT; // the queue's name is too long for a schedule
            }
        }

        private boolean deleteIfUnused() {
            Election election = client.election(name);
            if (election.leader().isPresent()) {
                attemptsToSkip = GRACE;
                return false;
            }
            Optional<Term> won = attemptsToSkip-- > 0 ? Optional.empty() : election.tryCampaign(Duration.ZERO);
            won.ifPresent(term -> {
                try (term) {
                    client.schedule(name).delete();
                    LOG.info("deleted the schedule " + name + ", because its listener has no cron");
                }
            });
            return won.isPresent();
        }
    }
}
