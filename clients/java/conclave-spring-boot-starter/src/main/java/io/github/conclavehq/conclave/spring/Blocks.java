package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Conclave;
import java.lang.annotation.Annotation;
import java.lang.reflect.Method;
import java.util.Objects;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.annotation.AnnotatedElementUtils;

/** Has the beans and the rules that {@link Locked} and {@link LeaderOnly} have in common. */
record Blocks(Conclave client, AnnotatedMethods methods, Fencing fencing, OpenBlocks open, Observations observations) {
    static Class<?> typeOf(MethodInvocation call) {
        return AopUtils.getTargetClass(Objects.requireNonNull(call.getThis()));
    }

    static <A extends Annotation> A annotationOf(MethodInvocation call, Class<A> kind) {
        Method method = AopUtils.getMostSpecificMethod(call.getMethod(), typeOf(call));
        return Objects.requireNonNull(AnnotatedElementUtils.findMergedAnnotation(method, kind));
    }

    /**
     * Rejects a call whose changes would be committed after its block, and otherwise runs the code that opens the
     * block. A {@code reentrant} call is already in one.
     */
    @Nullable
    Object enter(MethodInvocation call, boolean reentrant, MethodInterceptor opener) throws Throwable {
        if (!reentrant && Transactions.isActive() && !Transactions.suspends(call.getMethod(), typeOf(call))) {
            throw new IllegalStateException(
                    describe(call) + " was called in a transaction, which would commit after its lock or term has"
                            + " ended; call it outside, or give it @Transactional(propagation = REQUIRES_NEW)");
        }
        if (!reentrant) {
            OpenInView.checkCall(describe(call));
        }
        return LazyResults.check(open.during(() -> opener.invoke(call)), describe(call)); // a future has its value now
    }

    /** Runs the method. The calling thread must be in a block of the grant. */
    @Nullable
    static Object run(MethodInvocation call) throws Throwable {
        return LazyResults.check(call.proceed(), describe(call));
    }

    static String describe(MethodInvocation call) {
        return typeOf(call).getName() + "." + call.getMethod().getName();
    }
}
