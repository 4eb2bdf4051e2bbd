package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Job;
import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Calls a bean's method for each job of a queue. It takes the body, the {@link Job}, both or neither. The job is done
 * once the method and its transaction have succeeded, and a returned value becomes its result. The text attributes may
 * have placeholders, and the properties under conclave.listeners have further settings.
 */
@Documented
@Target({ElementType.METHOD, ElementType.ANNOTATION_TYPE})
@Retention(RetentionPolicy.RUNTIME)
public @interface JobListener {
    /** The name of the queue. */
    String queue();

    /** The number of jobs that this process runs at a time. By default, conclave.listeners.concurrency, or 1. */
    int concurrency() default 0;

    /**
     * Makes the server enqueue a job without a body at these times: five fields, or {@code @every 90s}. Without it, the
     * listener deletes the application's schedule once no process with a cron runs.
     */
    String cron() default "";

    /** The time zone of {@link #cron}. */
    String zone() default "UTC";
}
