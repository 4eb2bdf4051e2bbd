package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Bury;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.Job;
import io.github.conclavehq.conclave.Task;
import java.lang.reflect.Method;
import java.lang.reflect.Type;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.context.ApplicationContext;
import org.springframework.core.GenericTypeResolver;
import org.springframework.util.ReflectionUtils;

/** Implements {@link JobListener}. */
final class JobListeners extends Loops implements SmartInitializingSingleton {
    private final Conclave client;
    private final ApplicationContext context;
    private final AnnotatedMethods methods;
    private final JobBodies bodies;
    private final Observations observations;
    private final Schedules schedules;

    JobListeners(
            Conclave client,
            ApplicationContext context,
            AnnotatedMethods methods,
            JobBodies bodies,
            Observations observations) {
        super(context);
        this.client = client;
        this.context = context;
        this.methods = methods;
        this.bodies = bodies;
        this.observations = observations;
        schedules = new Schedules(client, this::isRunning, new ArrayList<>());
    }

    @Override
    public void afterSingletonsInstantiated() {
        Set<String> queues = new HashSet<>();
        for (AnnotatedMethods.Found<JobListener> found : methods.find(JobListener.class)) {
            String queue = resolve(found.annotation().queue());
            found.require(
                    queues.add(queue),
                    "is the second listener of the queue \"" + queue + "\", and each job would reach only one");
            found.require(
                    !found.isAsync()
                            && !AnnotatedMethods.isFuture(found.method().getReturnType()),
                    "must not be @Async or return a future, because its job would be done before its work; set concurrency instead");
            found.require(
                    !found.has(LeaderOnly.class.getName())
                            && !found.has("net.javacrumbs.shedlock.spring.annotation.SchedulerLock"),
                    "would finish the jobs that @LeaderOnly or @SchedulerLock skips; remove that, because each job runs in one process");
            List<Type> body = Arrays.stream(found.method().getGenericParameterTypes())
                    .filter(type -> type != Job.class)
                    .toList();
            found.require(body.size() <= 1, "can take only the body and the Job");
            body.forEach(bodies::require);
            bodies.require(found.method().getReturnType());
            String cron = resolve(found.annotation().cron()).strip();
            if (!cron.isEmpty()) {
                found.require(body.isEmpty(), "has a cron, so its jobs have no body");
                found.require(
                        cron.startsWith("@") || cron.split("\\s+").length == 5,
                        "needs a cron with five fields, without Spring's seconds");
                schedules.add(queue, cron, ZoneId.of(resolve(found.annotation().zone())));
            }
            listen(found, queue);
        }
    }

    private String resolve(String text) {
        return context.getEnvironment().resolveRequiredPlaceholders(text);
    }

    /** It calls the bean's proxy, so that the ack follows the commit. */
    private void listen(AnnotatedMethods.Found<JobListener> found, String queue) {
        Object bean = context.getBean(found.bean());
        Method method = AopUtils.selectInvocableMethod(found.method(), bean.getClass());
        ReflectionUtils.makeAccessible(method);
        Task<Job, ?, Throwable> handler = job -> observations.job(job, () -> {
            Object[] arguments = Arrays.stream(found.method().getGenericParameterTypes())
                    .map(type -> type == Job.class
                            ? job
                            : bodies.decode(job, GenericTypeResolver.resolveType(type, found.type())))
                    .toArray();
            return result(AopUtils.invokeJoinpointUsingReflection(bean, method, arguments));
        });
        add(() -> client.queue(queue)
                .worker()
                .concurrency(found.annotation().concurrency())
                .startCalling(handler));
    }

    private byte @Nullable [] result(@Nullable Object value) {
        try {
            return value == null ? null : bodies.encode(value);
        } catch (RuntimeException e) { // a retry would repeat the work, and fail in the same way
            throw new Bury("the listener has succeeded, but its result cannot be stored: " + e.getMessage(), e);
        }
    }

    @Override
    public synchronized void start() {
        super.start();
        schedules.set();
    }
}
