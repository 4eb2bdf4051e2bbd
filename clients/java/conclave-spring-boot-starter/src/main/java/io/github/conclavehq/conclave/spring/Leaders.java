package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Block;
import io.github.conclavehq.conclave.Candidacy;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Job;
import io.github.conclavehq.conclave.Term;
import io.micrometer.core.instrument.Gauge;
import io.micrometer.core.instrument.MeterRegistry;
import java.lang.reflect.Method;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.context.ApplicationContext;
import org.springframework.context.event.EventListener;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.util.ClassUtils;

/** Implements {@link LeaderOnly}. It campaigns in an election from the first call, which a schedule will repeat. */
final class Leaders extends Loops implements MethodInterceptor, SmartInitializingSingleton {
    private static final Log LOG = LogFactory.getLog(Leaders.class);
    private static final boolean HAS_METERS = Transactions.isPresent("io.micrometer.core.instrument.MeterRegistry");
    private static final Set<String> REPOSITORY = Set.of("org.springframework.data.repository.Repository");

    private final ApplicationContext context;
    private final Blocks blocks;
    private final Map<String, Election> elections = new ConcurrentHashMap<>();

    /** A call of a method. Two that begin at the same time are distinct. */
    private static final class Run {
        final Term term;
        final long began = System.nanoTime();

        Run(Term term) {
            this.term = term;
        }
    }

    private final class Election {
        final String name;
        final Set<Run> running = ConcurrentHashMap.newKeySet();
        volatile boolean fenced;
        volatile @Nullable Duration timeLimit;

        private volatile boolean joined;
        private volatile @Nullable Candidacy candidacy;

        /** Completes once a leader is known, or after 5 s. Otherwise, even a sole process would skip its first calls. */
        private volatile CompletableFuture<Boolean> decided = CompletableFuture.completedFuture(false);

        Election(String name) {
            this.name = name;
            if (HAS_METERS) {
                Meters.gauge(context, name, () -> term().isPresent() ? 1 : 0);
            }
        }

        Optional<Term> term() {
            return Optional.ofNullable(candidacy).flatMap(Candidacy::term);
        }

        /** Reports whether a call in a term has run for longer than a limit. */
        boolean hangs(Term term, Duration limit) {
            long now = System.nanoTime();
            return running.stream().anyMatch(run -> run.term == term && now - run.began > limit.toNanos());
        }

        void join() {
            synchronized (this) {
                if (!joined) {
                    add(this::campaign);
                    joined = true;
                }
            }
            if (isRunning()) {
                decided.join();
            }
        }

        private Candidacy campaign() {
            decided = new CompletableFuture<Boolean>().completeOnTimeout(false, 5, TimeUnit.SECONDS);
            try {
                blocks.client()
                        .withTimeout(Duration.ofSeconds(1))
                        .election(name)
                        .leader()
                        .ifPresent(leader -> {
                            LOG.info("another process leads the election \"" + name + "\", in term " + leader.token());
                            decided.complete(false);
                        });
            } catch (ConclaveException e) { // the campaign reports it
                LOG.debug("cannot read the leader of \"" + name + "\"", e);
            }
            // The term can begin before the field is set.
            CompletableFuture<Boolean> led = new CompletableFuture<>();
            Duration limit = timeLimit;
            var election = blocks.client().election(name);
            Candidacy started = (limit == null ? election : election.timeLimit(limit)).start(term -> {
                LOG.info("this process leads the election \"" + name + "\", in term " + term.token());
                led.complete(true);
                try {
                    term.sleep(ChronoUnit.FOREVER.getDuration());
                } finally {
                    LOG.info("this process no longer leads the election \"" + name + "\"");
                }
            });
            candidacy = started;
            led.thenAccept(decided::complete);
            return started;
        }
    }

    /** This class is loaded only if Micrometer's meters are present. */
    private static final class Meters {
        static void gauge(ApplicationContext context, String election, Supplier<Number> leads) {
            context.getBeanProvider(MeterRegistry.class).ifUnique(registry -> Gauge.builder("conclave.leader", leads)
                    .description("1 while this process leads the election, and otherwise 0")
                    .tag("name", election)
                    .register(registry));
        }
    }

    Leaders(Blocks blocks, ApplicationContext context) {
        super(context);
        this.blocks = blocks;
        this.context = context;
    }

    @Override
    public void afterSingletonsInstantiated() {
        for (AnnotatedMethods.Found<LeaderOnly> found : blocks.methods().findIntercepted(LeaderOnly.class)) {
            Class<?> result = found.method().getReturnType();
            found.require(
                    !result.isPrimitive() || result == void.class,
                    "cannot return a primitive, because a skipped call has no result");
            found.require(
                    !Types.isAny(found.type(), REPOSITORY),
                    "belongs to a Spring Data repository; move it to a service");
            found.require(
                    !AnnotatedElementUtils.hasAnnotation(found.method(), EventListener.class),
                    "is an event listener, so a process that does not lead would drop its events; use @Locked");
            String name = nameOf(found.annotation(), found.type(), found.method());
            found.require(
                    !name.isBlank() && !name.contains("${"),
                    "needs the name of an election; set spring.application.name, or name one");
            Election election = elections.computeIfAbsent(name, Election::new);
            new Periods(blocks.methods().beans()).check(found);
            election.fenced |= blocks.fencing().isWanted(found.annotation().fenced(), found.method());
            Duration limit =
                    Locks.timeLimit(context.getEnvironment(), found.annotation().timeLimit());
            if (limit != null) {
                found.require(
                        election.timeLimit == null || limit.equals(election.timeLimit),
                        "has another timeLimit than an earlier method of its election");
                election.timeLimit = limit;
            }
        }
    }

    private String resolve(String text) {
        return context.getEnvironment().resolvePlaceholders(text);
    }

    private String nameOf(LeaderOnly annotation, Class<?> type, Method method) {
        return annotation.value().isEmpty()
                ? resolve("${spring.application.name}") + "/"
                        + ClassUtils.getUserClass(type).getName() + "." + method.getName()
                : resolve(annotation.value());
    }

    @Override
    public @Nullable Object invoke(MethodInvocation invocation) throws Throwable {
        String name = nameOf(
                Blocks.annotationOf(invocation, LeaderOnly.class), Blocks.typeOf(invocation), invocation.getMethod());
        Election election = elections.get(name);
        if (election == null) {
            throw new IllegalStateException("this process is no candidate in the election \"" + name + "\"; "
                    + invocation.getMethod().getName()
                    + " was called before the application's start, or its bean was unknown then");
        }
        if (Block.grants().stream().anyMatch(Job.class::isInstance)) {
            throw new IllegalStateException("a job would be done although its call of "
                    + invocation.getMethod().getName()
                    + " is skipped; remove @LeaderOnly, because each job runs in one process");
        }
        Term enclosing = enclosingTerm(name);
        if (enclosing == null) {
            new Periods(blocks.methods().beans()).checkCaller(invocation);
            election.join();
        }
        Term term = enclosing != null ? enclosing : election.term().orElse(null);
        return blocks.enter(invocation, enclosing != null, call -> run(call, election, term));
    }

    private static @Nullable Term enclosingTerm(String name) {
        return Block.grants().stream()
                .filter(grant -> grant instanceof Term && grant.name().equals(name))
                .map(Term.class::cast)
                .findFirst()
                .orElse(null);
    }

    private @Nullable Object run(MethodInvocation call, Election election, @Nullable Term term) throws Throwable {
        Object skipped = call.getMethod().getReturnType() == Optional.class ? Optional.empty() : null;
        if (term == null) {
            return skipped;
        }
        blocks.fencing().set(term, election.fenced);
        Run run = new Run(term);
        election.running.add(run);
        try {
            return blocks.observations().inTerm(term, () -> term.call(same -> Blocks.run(call)));
        } catch (ConclaveException e) {
            if (e.ran()) {
                throw e;
            }
            return skipped; // the term has just ended
        } finally {
            election.running.remove(run);
            Duration limit = election.timeLimit;
            if (limit != null && !election.hangs(term, limit)) {
                extend(term);
            }
        }
    }

    /** A failure does not change the result of the call, which has ended. */
    private static void extend(Term term) {
        try {
            term.extend();
        } catch (ConclaveException e) {
            LOG.debug("cannot extend " + term, e);
        }
    }
}
