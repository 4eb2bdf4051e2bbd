package io.github.conclavehq.conclave.spring;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.beans.factory.config.EmbeddedValueResolver;
import org.springframework.format.annotation.DurationFormat;
import org.springframework.format.datetime.standard.DurationFormatterUtils;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.scheduling.annotation.ScheduledAnnotationBeanPostProcessor;

/**
 * Checks the schedules of {@link LeaderOnly} methods. A skipped call is not repeated, so a process may be a candidate
 * only if its next call follows soon.
 */
record Periods(ConfigurableListableBeanFactory beans) {
    private static final Duration LONGEST = Duration.ofHours(1);

    /** Reports whether this application schedules a method, and rejects a schedule that could miss its time. */
    boolean isScheduled(AnnotatedMethods.Found<LeaderOnly> found) {
        found.require(
                !found.schedules().isEmpty(),
                "needs @Scheduled, because a leader that stops calling it would keep all others from running it;"
                        + " move @LeaderOnly to the scheduled method, or use @Locked or the client's election");
        if (beans.getBeanNamesForType(ScheduledAnnotationBeanPostProcessor.class, true, false).length == 0) {
            return false;
        }
        List<Scheduled> active = found.schedules().stream()
                .filter(schedule -> !resolve(schedule.cron()).equals(Scheduled.CRON_DISABLED))
                .toList();
        found.require(
                active.stream().allMatch(this::isFrequent),
                "would skip a time at which the leader changes; give it a fixedDelay or fixedRate of at most an hour,"
                        + " or replace both annotations by @JobListener with a cron, which runs each time once");
        return !active.isEmpty();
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
