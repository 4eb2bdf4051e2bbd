package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.BusyException;
import io.github.conclavehq.conclave.Hold;
import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Runs a bean's method under an exclusive lock, which is released after the method's transaction has ended. As with
 * {@code @Transactional}, a call from within the same bean bypasses it. {@link Hold#current} returns the hold.
 */
@Documented
@Target({ElementType.METHOD, ElementType.ANNOTATION_TYPE})
@Retention(RetentionPolicy.RUNTIME)
public @interface Locked {
    /** The name of the lock. It may have placeholders, and expressions of the parameters: {@code account/#{#id}}. */
    String value();

    /**
     * Whether the database rejects the method's transactions after a loss. By default, it does if
     * conclave.fence.data-source is set. {@code false} opts out, and {@code true} requires that property.
     */
    boolean[] fenced() default {};

    /** How long to wait before a {@link BusyException}, such as {@code 5s}. {@code 0} does not wait. */
    String timeout() default "30s";

    /** The hold is lost after this long without a call of {@link Hold#extend}, such as {@code 5m}. Default: no limit. */
    String timeLimit() default "";
}
