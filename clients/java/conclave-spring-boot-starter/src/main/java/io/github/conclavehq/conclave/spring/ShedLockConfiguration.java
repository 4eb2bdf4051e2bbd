package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Block;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.shedlock.ConclaveLockProvider;
import java.util.List;
import net.javacrumbs.shedlock.core.LockAssert;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.Advisor;
import org.springframework.beans.factory.ListableBeanFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Role;
import org.springframework.core.Ordered;

/** Provides ShedLock's {@link LockProvider} if the application has conclave-shedlock, and defines none. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass({ConclaveLockProvider.class, SchedulerLock.class})
@Role(BeanDefinition.ROLE_INFRASTRUCTURE)
class ShedLockConfiguration {
    @Bean
    @ConditionalOnMissingBean
    static LockProvider conclaveLockProvider(Conclave client) {
        return new ConclaveLockProvider(client);
    }

    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static Advisor conclaveSchedulerLockAdvisor(ObjectProvider<Tasks> tasks) {
        return new Advisors.Intercepting(SchedulerLock.class, Advisors.LOCK_ORDER - 20, tasks);
    }

    @Bean
    static Tasks conclaveSchedulerLockTasks(OpenBlocks open) {
        return new Tasks(open);
    }

    /** Runs around ShedLock's own advice. */
    record Tasks(OpenBlocks open) implements MethodInterceptor {
        @Override
        public @Nullable Object invoke(MethodInvocation call) throws Throwable {
            OpenInView.checkCall(Blocks.describe(call));
            return LazyResults.check(open.during(call::proceed), Blocks.describe(call));
        }
    }

    /** It has the order of ShedLock's own advisor, and is defined later. */
    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static Advisor conclaveSchedulerLockBlockAdvisor(ObjectProvider<BlockCheck> check) {
        return new Advisors.Intercepting(SchedulerLock.class, Ordered.LOWEST_PRECEDENCE, check);
    }

    @Bean
    static BlockCheck conclaveSchedulerLockBlockCheck(
            ListableBeanFactory beans, ObjectProvider<LockProvider> providers) {
        return new BlockCheck(beans.getBeanNamesForAnnotation(EnableSchedulerLock.class).length > 0
                && providers.stream().allMatch(ConclaveLockProvider.class::isInstance));
    }

    /** Runs inside ShedLock's advice. The provider recognizes a task by the call stack, which ShedLock may change. */
    record BlockCheck(boolean usesConclave) implements MethodInterceptor {
        @Override
        public @Nullable Object invoke(MethodInvocation call) throws Throwable {
            if (usesConclave
                    && Block.grants().stream().noneMatch(grant -> grant.name().startsWith(ConclaveLockProvider.PREFIX))
                    && isLocked()) {
                throw new IllegalStateException(
                        Blocks.describe(call) + " would run without the fence, because ShedLock"
                                + " has not taken its lock on this thread; use a version of ShedLock that the starter supports");
            }
            return call.proceed();
        }

        private static boolean isLocked() {
            try {
                LockAssert.assertLocked();
                return true;
            } catch (IllegalStateException e) {
                return false;
            }
        }
    }

    /** ShedLock unlocks as soon as a method has returned. */
    @Bean
    static SmartInitializingSingleton conclaveSchedulerLockCheck(AnnotatedMethods methods) {
        return () -> methods.find(SchedulerLock.class).forEach(found -> {
            boolean isFuture = LazyResults.isFuture(found.method().getReturnType());
            found.require(
                    !isFuture || found.isAsync(),
                    "returns a future, whose work would run without the lock; wait for it, or add @Async");
            OpenInView.checkMethods(methods.beans(), List.of(found));
        });
    }
}
