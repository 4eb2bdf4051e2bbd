package io.github.conclavehq.conclave.spring;

import java.lang.annotation.Annotation;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.Advisor;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.KotlinDetector;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.ResolvableType;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.Schedules;
import org.springframework.util.Assert;
import org.springframework.util.ClassUtils;

/** Finds the beans' annotated methods, and stops the application's start if one of them would be unprotected. */
record AnnotatedMethods(ConfigurableListableBeanFactory beans) {
    private static final String BEAN_OVERRIDES =
            "org.springframework.test.context.bean.override.internalBeanOverrideRegistry";

    /** A method of the class of a bean. */
    record Found<A extends Annotation>(String bean, Class<?> type, Method method, A annotation) {
        void require(boolean condition, String otherwise) {
            if (!condition) {
                throw new IllegalStateException(this + " " + otherwise);
            }
        }

        /** It takes a name, because an application need not have the annotation. */
        boolean has(String other) {
            return AnnotatedElementUtils.isAnnotated(method, other);
        }

        Set<Scheduled> schedules() {
            return AnnotatedMethods.schedules(method);
        }

        boolean isAsync() {
            return AnnotatedElementUtils.hasAnnotation(method, Async.class)
                    || AnnotatedElementUtils.hasAnnotation(type, Async.class);
        }

        @Override
        public String toString() {
            return "@" + annotation.annotationType().getSimpleName() + " method " + type.getName() + "."
                    + method.getName();
        }
    }

    static Set<Scheduled> schedules(Method method) {
        return AnnotatedElementUtils.getMergedRepeatableAnnotations(method, Scheduled.class, Schedules.class);
    }

    /** Returns the methods with an annotation, also of lazy beans, and checks that a proxy can intercept them. */
    <A extends Annotation> List<Found<A>> find(Class<A> kind) {
        List<Found<A>> all = new ArrayList<>();
        for (String bean : beans.getBeanNamesForType(Object.class)) {
            Class<?> type = ScopedProxyUtils.isScopedTarget(bean) ? null : typeOf(bean);
            if (type != null && AnnotationUtils.isCandidateClass(type, kind)) {
                Assert.state(
                        !AnnotatedElementUtils.hasAnnotation(type, kind),
                        () -> type.getName() + " has @" + kind.getSimpleName()
                                + " through an annotation of the class, where it has no effect; put that on its methods");
                MethodIntrospector.MetadataLookup<A> lookup =
                        method -> AnnotatedElementUtils.findMergedAnnotation(method, kind);
                MethodIntrospector.selectMethods(type, lookup)
                        .forEach((method, annotation) -> all.add(new Found<>(bean, type, method, annotation)));
            }
        }
        all.forEach(AnnotatedMethods::checkSignature);
        return all;
    }

    /** Like {@link #find}, and also checks that an advisor of this starter intercepts each of them. */
    <A extends Annotation> List<Found<A>> findIntercepted(Class<A> kind) {
        List<Found<A>> all = find(kind);
        all.forEach(found -> found.require(
                !found.has("org.springframework.resilience.annotation.Retryable"),
                "would repeat committed work after a loss; put @Retryable on the caller, and exclude LostException"));
        all.stream()
                .filter(found -> beans.containsSingleton(found.bean) && !beans.isFactoryBean(found.bean))
                .forEach(this::checkProxy);
        OpenInView.checkMethods(beans, all);
        return all;
    }

    private @Nullable Class<?> typeOf(String bean) {
        Class<?> type = AutoProxyUtils.determineTargetClass(beans, bean);
        return type == null ? null : ClassUtils.getUserClass(type);
    }

    private static void checkSignature(Found<?> found) {
        Method method = found.method;
        int hidden = Modifier.PRIVATE | Modifier.FINAL | Modifier.STATIC;
        found.require(
                (method.getModifiers() & hidden) == 0,
                "must not be private, final or static, because a proxy has to intercept it");
        found.require(
                !found.has("jakarta.annotation.PostConstruct") && !found.has("jakarta.annotation.PreDestroy"),
                "is a lifecycle callback, which Spring calls without the proxy; use an ApplicationRunner");
        found.require(
                !LazyResults.isLazy(ResolvableType.forMethodReturnType(method, found.type))
                        && !KotlinDetector.isSuspendingFunction(method),
                "must finish its work before it returns, so it cannot be reactive or suspending, or return a stream, a callback or a wrapped future");
    }

    private void checkProxy(Found<?> found) {
        for (Object bean = beans.getSingleton(found.bean);
                bean instanceof Advised proxy;
                bean = AopProxyUtils.getSingletonTarget(bean)) {
            for (Advisor advisor : proxy.getAdvisors()) {
                if (advisor instanceof Advisors.Intercepting own
                        && own.annotation == found.annotation.annotationType()) {
                    return;
                }
                found.require(
                        !Transactions.begins(advisor, found.method, found.type),
                        "would commit after its release, because the transaction's advice comes first; remove the order from @EnableTransactionManagement");
            }
        }
        // A test's mock, as of @MockitoBean, has no proxy and runs no code.
        found.require(
                beans.containsBean(BEAN_OVERRIDES),
                "has no proxy; keep spring.aop.auto on, and let no BeanPostProcessor depend on its bean");
    }
}
