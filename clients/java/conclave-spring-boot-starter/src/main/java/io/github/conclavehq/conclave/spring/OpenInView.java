package io.github.conclavehq.conclave.spring;

import java.util.Arrays;
import java.util.List;
import java.util.Set;
import org.springframework.beans.factory.ListableBeanFactory;

/**
 * Rejects open-in-view. A request's entities, its snapshot and its connection would outlast the lock, which loses
 * updates, and lets the waiters take the whole pool.
 */
final class OpenInView {
    private static final Set<String> OPENERS = Set.of(
            "org.springframework.orm.jpa.support.OpenEntityManagerInViewInterceptor",
            "org.springframework.orm.jpa.support.OpenEntityManagerInViewFilter");

    private static final Set<String> HOLDER = Set.of("org.springframework.orm.jpa.EntityManagerHolder");
    static final String REMEDY = "which can lose updates under a lock; set spring.jpa.open-in-view=false";

    private OpenInView() {}

    /** Stops the start if a request could call one of some methods on its own thread. */
    static void checkMethods(ListableBeanFactory beans, List<? extends AnnotatedMethods.Found<?>> methods) {
        boolean isOn = !methods.isEmpty()
                && Arrays.stream(beans.getBeanDefinitionNames())
                        .anyMatch(bean -> Types.isAny(beans.getType(bean, false), OPENERS));
        for (AnnotatedMethods.Found<?> found : methods) {
            found.require(
                    !isOn || !found.schedules().isEmpty() || found.isAsync() || found.has(JobListener.class.getName()),
                    "could be called with a request's entity manager, " + REMEDY);
        }
    }

    /** Rejects the calls that the start cannot foresee, such as a request's call of a scheduled method. */
    static void checkCall(String method) {
        if (!Transactions.isActive() && Transactions.isBound(HOLDER)) {
            throw new IllegalStateException(method + " was called with an open entity manager, " + REMEDY);
        }
    }
}
