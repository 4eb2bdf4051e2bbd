package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Hold;
import io.github.conclavehq.conclave.Mutex;
import io.github.conclavehq.conclave.Tenure;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.boot.convert.DurationStyle;
import org.springframework.core.MethodClassKey;
import org.springframework.core.env.Environment;

/** Implements {@link Locked}. */
final class Locks implements MethodInterceptor, SmartInitializingSingleton {
    private final Environment environment;
    private final Blocks blocks;
    private final Map<MethodClassKey, Settings> known = new ConcurrentHashMap<>();

    private record Settings(
            String template, LockName name, Duration timeout, @Nullable Duration timeLimit, boolean fenced) {
        Mutex apply(Mutex mutex) {
            return (timeLimit == null ? mutex : mutex.timeLimit(timeLimit)).timeout(timeout);
        }
    }

    Locks(Blocks blocks, Environment environment) {
        this.blocks = blocks;
        this.environment = environment;
    }

    @Override
    public void afterSingletonsInstantiated() {
        blocks.methods().findIntercepted(Locked.class).forEach(found -> settings(found.annotation(), found.method()));
    }

    private Settings settings(Locked locked, Method method) {
        boolean fenced = blocks.fencing().isWanted(locked.fenced(), method);
        String template = environment.resolveRequiredPlaceholders(locked.value());
        Duration timeout = DurationStyle.detectAndParse(environment.resolveRequiredPlaceholders(locked.timeout()));
        return new Settings(
                template, new LockName(template, method), timeout, timeLimit(environment, locked.timeLimit()), fenced);
    }

    /** Parses the time limit of an annotation. It returns null if there is none. */
    static @Nullable Duration timeLimit(Environment environment, String text) {
        String resolved = environment.resolveRequiredPlaceholders(text);
        Duration limit = resolved.isEmpty() ? null : DurationStyle.detectAndParse(resolved);
        if (limit != null && limit.toMillis() < 100) {
            throw new IllegalArgumentException("a timeLimit must be at least 100ms, not " + resolved);
        }
        return limit;
    }

    @Override
    public @Nullable Object invoke(MethodInvocation invocation) throws Throwable {
        Class<?> type = Blocks.typeOf(invocation);
        Settings settings = known.computeIfAbsent(
                new MethodClassKey(invocation.getMethod(), type),
                key -> settings(
                        Blocks.annotationOf(invocation, Locked.class),
                        AopUtils.getMostSpecificMethod(invocation.getMethod(), type)));
        String name = settings.name.of(invocation.getArguments());
        boolean reentrant = Tenure.ofCurrentThread().stream()
                .anyMatch(tenure -> tenure instanceof Hold hold
                        && hold.isExclusive()
                        && hold.isHeld()
                        && !hold.isAttached()
                        && hold.names().contains(name));
        Observations.Call locked =
                () -> settings.apply(blocks.client().mutex(name)).call(hold -> {
                    if (settings.fenced || !reentrant) {
                        blocks.fencing().set(hold, settings.fenced);
                    }
                    return Blocks.run(invocation);
                });
        return blocks.enter(
                invocation, reentrant, same -> blocks.observations().naming(name, settings.template, locked));
    }
}
