package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Term;
import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Runs a method only in the process that leads an election. Elsewhere, a call does nothing, and returns null
 * or an empty {@code Optional}. {@link Term#current} returns the term. A process joins the election at its first
 * call. Each call must come from a schedule of the method, or of a task that calls it, without a gap of more than an
 * hour. For an event or a request, use {@link Locked}.
 */
@Documented
@Target({ElementType.METHOD, ElementType.ANNOTATION_TYPE})
@Retention(RetentionPolicy.RUNTIME)
public @interface LeaderOnly {
    /**
     * The name of the election, which may have placeholders. Methods with the same name have the same leader. By
     * default, each method has its own: {@code APPLICATION/CLASS.METHOD}.
     */
    String value() default "";

    /** As for {@link Locked}. If one method of an election is fenced, all are. */
    boolean[] fenced() default {};

    /**
     * The term is lost if no method of the election ends for this long, such as {@code 5m}, so choose more than the time
     * between the ends of two calls. No end counts while another call has run for longer than the limit.
     * {@link Term#extend} also restarts it. An election has one limit. Default: none.
     */
    String timeLimit() default "";
}
