package io.github.conclavehq.conclave.spring;

import java.lang.reflect.Method;
import java.time.Duration;
import java.time.LocalDateTime;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.interceptor.AsyncExecutionInterceptor;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.config.EmbeddedValueResolver;
import org.springframework.format.annotation.DurationFormat;
import org.springframework.format.datetime.standard.DurationFormatterUtils;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.ScheduledAnnotationBeanPostProcessor;
import org.springframework.scheduling.support.CronExpression;
import org.springframework.util.ReflectionUtils;

/**
 * Checks the schedules of {@link LeaderOnly} methods. A skipped call is not repeated, so the next one must
 * follow soon.
 */
record Periods(ConfigurableListableBeanFactory beans) {
    private static final Duration LONGEST = Duration.ofHours(1);
    /** The frames beneath a task that a scheduler runs. */
    private static final Set<String> REPEATERS = Set.of(
            "java.util.concurrent.FutureTask.runAndReset",
            "java.util.TimerThread.run",
            "org.springframework.scheduling.concurrent.ReschedulingRunnable.run",
            "org.springframework.scheduling.config.Task$OutcomeTrackingRunnable.run");

    private static final String REMEDY =
            "would skip a time at which the leader changes; give it a schedule without a gap of more than an hour,"
                    + " or replace both annotations by @JobListener with a cron, which runs each time once";

    /** Rejects a method whose own schedule could miss its time. */
    void check(AnnotatedMethods.Found<LeaderOnly> found) {
        found.require(active(found.method()).stream().allMatch(this::isFrequent), REMEDY);
    }

    /** Rejects the current call unless it comes from a periodic task that cannot miss its time. */
    void checkCaller(MethodInvocation call) {
        Method called = AopUtils.getMostSpecificMethod(call.getMethod(), Blocks.typeOf(call));
        // A test stands in for the scheduler, which it may also have turned off.
        boolean trusted = beans.containsBeanDefinition(Sandboxes.BEAN);
        boolean annotated = !AnnotatedMethods.schedules(called).isEmpty();
        boolean repeated = false;
        for (StackWalker.StackFrame frame : StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE)
                .walk(Stream::toList)) {
            String name = frame.getClassName() + "." + frame.getMethodName();
            Method caller = ReflectionUtils.findMethod(frame.getDeclaringClass(), frame.getMethodName());
            if (caller != null && !AnnotatedMethods.schedules(caller).isEmpty()) {
                annotated = true;
                if (!active(caller).stream().allMatch(this::isFrequent)) {
                    throw new IllegalStateException("@LeaderOnly method " + called.getName() + ", which the task "
                            + name + " calls, " + REMEDY);
                }
            }
            repeated |= REPEATERS.contains(name);
            trusted |= frame.getDeclaringClass() == AsyncExecutionInterceptor.class; // the scheduler has another thread
        }
        if (!repeated && !(annotated && trusted)) {
            throw new IllegalStateException(
                    "no schedule makes this call of the @LeaderOnly method " + Blocks.describe(call)
                            + ", so a process that does not lead would drop it; use @Locked for an event or a request");
        }
    }

    private boolean isSchedulingOn() {
        return beans.getBeanNamesForType(ScheduledAnnotationBeanPostProcessor.class, true, false).length > 0;
    }

    private List<Scheduled> active(Method method) {
        Set<Scheduled> all = AnnotatedMethods.schedules(method);
        if (all.isEmpty() || !isSchedulingOn()) {
            return List.of();
        }
        return all.stream()
                .filter(schedule -> !resolve(schedule.cron()).equals(Scheduled.CRON_DISABLED))
                .toList();
    }

    private boolean isFrequent(Scheduled schedule) {
        String cron = resolve(schedule.cron());
        if (!cron.isEmpty()) {
            return isHourly(CronExpression.parse(cron));
        }
        return period(schedule.fixedDelay(), schedule.fixedDelayString(), schedule.timeUnit())
                .or(() -> period(schedule.fixedRate(), schedule.fixedRateString(), schedule.timeUnit()))
                .filter(period -> period.compareTo(LONGEST) <= 0)
                .isPresent();
    }

    /**
     * An expression has a longer gap exactly if one of its fields leaves out an hour, a day, a weekday or a month.
     * Steps of 25 hours through a year meet each of those.
     */
    private static boolean isHourly(CronExpression cron) {
        return Stream.iterate(LocalDateTime.of(2024, 1, 1, 0, 0), hour -> hour.plusHours(25))
                .limit(366)
                .allMatch(hour -> {
                    LocalDateTime next = cron.next(hour.minusSeconds(1));
                    return next != null && next.isBefore(hour.plus(LONGEST));
                });
    }

    private Optional<Duration> period(long number, String text, TimeUnit unit) {
        return Optional.of(number >= 0 ? String.valueOf(number) : resolve(text))
                .filter(value -> !value.isEmpty())
                .map(value -> DurationFormatterUtils.detectAndParse(
                        value, DurationFormat.Unit.fromChronoUnit(unit.toChronoUnit())));
    }

    private String resolve(String text) {
        String value = new EmbeddedValueResolver(beans).resolveStringValue(text);
        return value == null ? "" : value;
    }
}
