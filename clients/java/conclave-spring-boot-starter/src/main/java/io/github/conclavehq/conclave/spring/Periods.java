package io.github.conclavehq.conclave.spring;

import java.lang.reflect.Method;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.config.EmbeddedValueResolver;
import org.springframework.format.annotation.DurationFormat;
import org.springframework.format.datetime.standard.DurationFormatterUtils;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.ScheduledAnnotationBeanPostProcessor;
import org.springframework.util.ReflectionUtils;

/**
 * Checks the schedules of {@link LeaderOnly} methods. A skipped call is not repeated, so the next one must
 * follow soon.
 */
record Periods(ConfigurableListableBeanFactory beans) {
    private static final Duration LONGEST = Duration.ofHours(1);
    /** The frames beneath a periodic task that has no annotation: from the JDK or a SchedulingConfigurer. */
    private static final Set<String> REPEATERS = Set.of(
            "java.util.concurrent.FutureTask.runAndReset",
            "java.util.TimerThread.run",
            "org.springframework.scheduling.config.Task$OutcomeTrackingRunnable.run");

    private static final String REMEDY =
            "would skip a time at which the leader changes; give it a fixedDelay or fixedRate of at most an hour,"
                    + " or replace both annotations by @JobListener with a cron, which runs each time once";

    /** Reports whether this application schedules a method, and rejects a schedule that could miss its time. */
    boolean isScheduled(AnnotatedMethods.Found<LeaderOnly> found) {
        List<Scheduled> active = active(found.method());
        found.require(active.stream().allMatch(this::isFrequent), REMEDY);
        return !active.isEmpty();
    }

    /** Reports whether the current call comes from a periodic task, and rejects a task that could miss its time. */
    boolean recurs(Method called) {
        boolean recurs = false;
        for (StackWalker.StackFrame frame : StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE)
                .walk(Stream::toList)) {
            String name = frame.getClassName() + "." + frame.getMethodName();
            Method caller = ReflectionUtils.findMethod(frame.getDeclaringClass(), frame.getMethodName());
            List<Scheduled> active = caller == null ? List.of() : active(caller);
            if (!active.stream().allMatch(this::isFrequent)) {
                throw new IllegalStateException(
                        "@LeaderOnly method " + called.getName() + ", which the task " + name + " calls, " + REMEDY);
            }
            recurs |= !active.isEmpty() || REPEATERS.contains(name);
        }
        return recurs;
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
        return period(schedule.fixedDelay(), schedule.fixedDelayString(), schedule.timeUnit())
                .or(() -> period(schedule.fixedRate(), schedule.fixedRateString(), schedule.timeUnit()))
                .filter(period -> period.compareTo(LONGEST) <= 0)
                .isPresent();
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
