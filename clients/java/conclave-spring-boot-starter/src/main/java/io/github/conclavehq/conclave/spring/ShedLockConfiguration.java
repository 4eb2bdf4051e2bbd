package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.shedlock.ConclaveLockProvider;
import java.util.List;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.Advisor;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Role;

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
