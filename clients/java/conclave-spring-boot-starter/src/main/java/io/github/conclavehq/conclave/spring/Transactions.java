package io.github.conclavehq.conclave.spring;

import java.lang.reflect.Method;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.Advisor;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.annotation.AnnotationTransactionAttributeSource;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.transaction.interceptor.TransactionAttributeSource;
import org.springframework.transaction.interceptor.TransactionInterceptor;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;

/** What the starter needs to know about Spring's transactions, which an application need not have. */
final class Transactions {
    private static final boolean PRESENT = isPresent("org.springframework.transaction.TransactionDefinition");

    private Transactions() {}

    static boolean isPresent(String name) {
        return ClassUtils.isPresent(name, Transactions.class.getClassLoader());
    }

    static boolean isActive() {
        return PRESENT && TransactionSynchronizationManager.isActualTransactionActive();
    }

    /** Reports whether the calling thread has a resource of one of some types. */
    static boolean isBound(Set<String> types) {
        return PRESENT
                && TransactionSynchronizationManager.getResourceMap().values().stream()
                        .anyMatch(resource -> Types.isAny(resource.getClass(), types));
    }

    /** Reports whether a method suspends its caller's transaction. */
    static boolean suspends(Method method, Class<?> type) {
        return PRESENT && Attributes.suspends(method, type);
    }

    /** Reports whether an advisor runs a method in a transaction. */
    static boolean begins(Advisor advisor, Method method, Class<?> type) {
        return PRESENT && advisor.getAdvice() instanceof TransactionInterceptor && Attributes.of(method, type) != null;
    }

    /** This class is loaded only if transactions are present. */
    private static final class Attributes {
        private static final TransactionAttributeSource SOURCE = new AnnotationTransactionAttributeSource(false);

        static @Nullable TransactionAttribute of(Method method, Class<?> type) {
            return SOURCE.getTransactionAttribute(method, type);
        }

        static boolean suspends(Method method, Class<?> type) {
            TransactionAttribute attribute = of(method, type);
            return attribute != null
                    && (attribute.getPropagationBehavior() == TransactionDefinition.PROPAGATION_REQUIRES_NEW
                            || attribute.getPropagationBehavior() == TransactionDefinition.PROPAGATION_NOT_SUPPORTED);
        }
    }
}
