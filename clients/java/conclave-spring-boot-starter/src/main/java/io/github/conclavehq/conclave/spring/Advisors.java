package io.github.conclavehq.conclave.spring;

import java.lang.annotation.Annotation;
import java.util.function.Supplier;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.Advisor;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.aop.support.annotation.AnnotationMatchingPointcut;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Role;
import org.springframework.core.Ordered;
import org.springframework.util.function.SingletonSupplier;

/** Intercepts the annotated methods: inside {@code @Async}, and outside {@code @Transactional}. */
@Configuration(proxyBeanMethods = false)
@Role(BeanDefinition.ROLE_INFRASTRUCTURE)
class Advisors {
    static final int LOCK_ORDER = Ordered.LOWEST_PRECEDENCE - 100;

    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static Advisor conclaveLockedAdvisor(ObjectProvider<Locks> locks) {
        return new Intercepting(Locked.class, LOCK_ORDER, locks);
    }

    /** A process that does not lead takes no lock. */
    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static Advisor conclaveLeaderOnlyAdvisor(ObjectProvider<Leaders> leaders) {
        return new Intercepting(LeaderOnly.class, LOCK_ORDER - 10, leaders);
    }

    /** It gets its interceptor at the first call, because the beans that an advisor needs would get no proxies. */
    static final class Intercepting extends DefaultPointcutAdvisor {
        private static final long serialVersionUID = 1;

        final Class<? extends Annotation> annotation;

        Intercepting(
                Class<? extends Annotation> annotation, int order, ObjectProvider<? extends MethodInterceptor> bean) {
            setPointcut(new AnnotationMatchingPointcut(null, annotation, true));
            this.annotation = annotation;
            Supplier<MethodInterceptor> interceptor = SingletonSupplier.of(bean::getObject);
            setAdvice((MethodInterceptor) call -> interceptor.get().invoke(call));
            setOrder(order);
        }
    }
}
