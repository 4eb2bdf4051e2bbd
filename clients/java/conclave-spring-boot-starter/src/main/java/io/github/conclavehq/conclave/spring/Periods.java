package io.github.conclavehq.conclave.spring;

import java.lang.reflect.Method;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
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
    private static final String REMEDY =
            "would skip a time at which the leader changes; give it a fixedDelay or fixedRate of at most an hour,"
                    + " or replace both annotations by @JobListener with a cron, which runs each time once";

    /** Reports whether this application schedules a method, and rejects a schedule that could miss its time. */
    boolean isScheduled(AnnotatedMethods.Found<LeaderOnly> found) {
        List<Scheduled> active = active(found.method());
        found.require(active.stream().allMatch(this::isFrequent), REMEDY);
        return !active.isEmpty();
    }

    /** Rejects the call of a method from a task whose schedule could miss its time. */
    void checkCaller(Method called) {
        StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE).forEach(frame -> {
            Method caller = ReflectionUtils.findMethod(frame.getDeclaringClass(), frame.getMethodName());
            if (caller != null && !active(caller).stream().allMatch(this::isFrequent)) {
                throw new IllegalStateException("@LeaderOnly method " + called.getName() + ", which the task "
                        + frame.getClassName() + "." + caller.getName() + " calls, " + REMEDY);
            }
        });
    }

    boolean isSchedulingOn() {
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
