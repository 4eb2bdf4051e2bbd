package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Block;
import io.github.conclavehq.conclave.Candidacy;
import io.github.conclavehq.conclave.ConclaveException;
import io.github.conclavehq.conclave.Term;
import java.time.temporal.ChronoUnit;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.context.ApplicationContext;
import org.springframework.core.env.Environment;

/** Implements {@link LeaderOnly}. It campaigns in each election while the application runs. */
final class Leaders extends Loops implements MethodInterceptor, SmartInitializingSingleton {
    private final Environment environment;
    private final Blocks blocks;
    private final Map<String, Election> elections = new ConcurrentHashMap<>();

    private static final class Election {
        volatile boolean fenced;
        volatile @Nullable Candidacy candidacy;
        /** Completes with the first term, or 5 s after the start. Otherwise, even a sole process would skip its first calls. */
        volatile CompletableFuture<Boolean> first = new CompletableFuture<>();
    }

    Leaders(Blocks blocks, ApplicationContext context) {
        super(context);
        this.blocks = blocks;
        environment = context.getEnvironment();
    }

    @Override
    public void afterSingletonsInstantiated() {
        for (AnnotatedMethods.Found<LeaderOnly> found : blocks.methods().findIntercepted(LeaderOnly.class)) {
            Class<?> result = found.method().getReturnType();
            found.require(
                    !result.isPrimitive() || result == void.class,
                    "cannot return a primitive, because a skipped call has no result");
            String name = environment.resolvePlaceholders(found.annotation().value());
            found.require(
                    !name.isBlank() && !name.contains("${"),
                    "needs the name of an election; set spring.application.name, or name one");
            if (found.annotation().fenced()) {
                blocks.fencing().requireFor(found.method());
            }
            elections.computeIfAbsent(name, this::add).fenced |=
                    found.annotation().fenced();
        }
    }

    private Election add(String name) {
        Election election = new Election();
        add(() -> {
            election.first = new CompletableFuture<Boolean>().completeOnTimeout(false, 5, TimeUnit.SECONDS);
            return election.candidacy = blocks.client().election(name).start(term -> {
                election.first.complete(true);
                term.sleep(ChronoUnit.FOREVER.getDuration());
            });
        });
        return election;
    }

    @Override
    public @Nullable Object invoke(MethodInvocation invocation) throws Throwable {
        String name = environment.resolvePlaceholders(
                Blocks.annotationOf(invocation, LeaderOnly.class).value());
        Election election = elections.get(name);
        if (election == null) {
            throw new IllegalStateException("this process is no candidate in the election \"" + name + "\"; "
                    + invocation.getMethod().getName()
                    + " was called before the application's start, or its bean was unknown then");
        }
        if (isRunning()) {
            election.first.join();
        }
        Term term =
                Optional.ofNullable(election.candidacy).flatMap(Candidacy::term).orElse(null);
        boolean reentrant = term != null && Block.grants().contains(term);
        Object skipped = invocation.getMethod().getReturnType() == Optional.class ? Optional.empty() : null;
        return blocks.enter(invocation, reentrant, call -> {
            if (term == null) {
                return skipped;
            }
            blocks.fencing().set(term, election.fenced);
            try {
                return term.call(same -> blocks.run(call, term, name, reentrant));
            } catch (ConclaveException e) {
                if (e.ran()) {
                    throw e;
                }
                return skipped; // the term has just ended
            }
        });
    }
}
