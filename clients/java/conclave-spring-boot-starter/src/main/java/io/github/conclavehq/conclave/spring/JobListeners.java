package io.github.conclavehq.conclave.spring;

import io.github.conclavehq.conclave.Bury;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.Job;
import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.Postpone;
import io.github.conclavehq.conclave.Task;
import io.github.conclavehq.conclave.WorkerBuilder;
import java.lang.reflect.Method;
import java.lang.reflect.Type;
import java.time.ZoneId;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.context.ApplicationContext;
import org.springframework.core.GenericTypeResolver;
import org.springframework.core.task.VirtualThreadTaskExecutor;
import org.springframework.util.ReflectionUtils;

/** Implements {@link JobListener}. */
final class JobListeners extends Loops implements SmartInitializingSingleton {
    private final Conclave client;
    private final ApplicationContext context;
    private final AnnotatedMethods methods;
    private final JobBodies bodies;
    private final ConclaveProperties.ListenerSettings defaults;
    private final Declarations declarations;
    private final Schedules schedules;

    JobListeners(
            Conclave client,
            ApplicationContext context,
            AnnotatedMethods methods,
            JobBodies bodies,
            ConclaveProperties properties) {
        super(context);
        this.client = client;
        this.context = context;
        this.methods = methods;
        this.bodies = bodies;
        defaults = properties.listeners();
        declarations = new Declarations(client, this::isStarted);
        String application = context.getEnvironment().getProperty("spring.application.name", "application");
        schedules = new Schedules(client, application, properties.ttl());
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
                    !found.isAsync() && !LazyResults.isFuture(found.method().getReturnType()),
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
            if (!Throwable.class.isAssignableFrom(found.method().getReturnType())) {
                bodies.require(found.method().getReturnType());
            }
            String cron = resolve(found.annotation().cron()).strip();
            if (!cron.isEmpty()) {
                found.require(body.isEmpty(), "has a cron, so its jobs have no body");
                found.require(
                        cron.startsWith("@") || cron.split("\\s+").length == 5,
                        "needs a cron with five fields, without Spring's seconds");
            }
            ConclaveProperties.ListenerSettings settings =
                    defaults.of(queue, found.annotation().concurrency());
            if (settings.enabled()) {
                declare(queue, cron, ZoneId.of(resolve(found.annotation().zone())), settings);
                listen(found, queue, settings);
            }
        }
    }

    private void declare(String queue, String cron, ZoneId zone, ConclaveProperties.ListenerSettings settings) {
        NewJob job = settings.withAttempts(NewJob.of("")); // which also validates the number
        if (settings.timeout() != null) {
            declarations.addTimeout(queue, settings.timeout());
        }
        if (cron.isEmpty()) {
            schedules.drop(queue);
        } else {
            declarations.addSchedule(schedules.keep(queue, cron, zone, job));
        }
    }

    /** It waits for a start that is under way. */
    private synchronized boolean isStarted() {
        return isRunning();
    }

    private String resolve(String text) {
        return context.getEnvironment().resolveRequiredPlaceholders(text);
    }

    /** It calls the bean's proxy, so that the ack follows the commit. */
    private void listen(
            AnnotatedMethods.Found<JobListener> found, String queue, ConclaveProperties.ListenerSettings settings) {
        Object bean = context.getBean(found.bean());
        Method method = AopUtils.selectInvocableMethod(found.method(), bean.getClass());
        ReflectionUtils.makeAccessible(method);
        Task<Job, ?, Throwable> handler = job -> {
            Object[] arguments = Arrays.stream(found.method().getGenericParameterTypes())
                    .map(type -> type == Job.class
                            ? job
                            : bodies.decode(job, GenericTypeResolver.resolveType(type, found.type())))
                    .toArray();
            Object value =
                    Attempt.run(job, settings, () -> AopUtils.invokeJoinpointUsingReflection(bean, method, arguments));
            return result(LazyResults.check(value, found));
        };
        WorkerBuilder worker =
                client.queue(queue).worker().concurrency(settings.concurrency()).grace(settings.grace());
        if (Runtime.version().feature() >= 21
                && context.getEnvironment().getProperty("spring.threads.virtual.enabled", Boolean.class, false)) {
            worker.threadFactory(new VirtualThreadTaskExecutor("conclave-handler-").getVirtualThreadFactory());
        }
        add(() -> worker.startCalling(handler));
    }

    private @Nullable Object result(@Nullable Object value) {
        if (value instanceof Postpone
                || value instanceof Bury
                || (value != null && LazyResults.isFuture(value.getClass()))) {
            return value; // the worker interprets these
        }
        try {
            return value == null ? null : bodies.encode(value);
        } catch (RuntimeException e) { // a retry would repeat the work, and fail in the same way
            throw new Bury("the listener has succeeded, but its result cannot be stored: " + e.getMessage(), e);
        }
    }

    @Override
    public synchronized void start() {
        declarations.store(); // first, because a time limit applies only to later claims
        super.start();
        schedules.runUntil(stopping());
    }
}
