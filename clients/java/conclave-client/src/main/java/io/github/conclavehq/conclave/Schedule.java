package io.github.conclavehq.conclave;

import io.github.conclavehq.conclave.internal.call.Caller;
import io.github.conclavehq.conclave.internal.util.Args;
import io.github.conclavehq.conclave.internal.wire.Wire;
import java.time.Instant;
import java.time.ZoneId;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/** Makes the server enqueue a job at certain times. It is immutable, and its options return a changed copy. */
public final class Schedule {
    private final Caller caller;
    private final String name;
    private final String zone;
    private final Missed missed;
    private final boolean noOverlap;

    /** What happens with times at which no job could be made, as during an outage. */
    public enum Missed {
        /** One job for all of them. */
        ONE,
        /** One job for each of the last 100. */
        ALL,
        /** None, if they are more than a minute ago. */
        NONE
    }

    Schedule(Caller caller, String name, String zone, Missed missed, boolean noOverlap) {
        this.caller = caller;
        this.name = Args.name("the name of a schedule", name);
        this.zone = zone;
        this.missed = Objects.requireNonNull(missed);
        this.noOverlap = noOverlap;
    }

    /** Sets the time zone of the expression, which must be a region such as Europe/Berlin. Default: UTC. */
    public Schedule zone(ZoneId id) {
        return new Schedule(caller, name, id.getId().equals("Z") ? "" : id.getId(), missed, noOverlap);
    }

    /** Sets what happens with missed times. Default: one job for all of them. */
    public Schedule missed(Missed policy) {
        return new Schedule(caller, name, zone, policy, noOverlap);
    }

    /** Makes no job while an earlier one is unfinished. */
    public Schedule noOverlap() {
        return new Schedule(caller, name, zone, missed, true);
    }

    /**
     * Creates or replaces the schedule, and returns its next times. The expression has the five fields of a crontab,
     * or is one such as {@code @daily} or {@code @every 90s}.
     */
    public List<Instant> set(String cron, String queue, NewJob job) {
        Wire.Schedule schedule = new Wire.Schedule()
                .name(name)
                .cron(Args.name("the expression", cron))
                .timeZone(zone)
                .job(job.toWire(Args.name("the name of a queue", queue), Map.of()))
                .noOverlap(noOverlap)
                .missed(missed == Missed.ONE ? Wire.Missed.UNSPECIFIED : Wire.Missed.valueOf(missed.name()));
        return List.copyOf(
                caller.call(new Wire.CreateScheduleRequest().schedule(schedule).replace(true)).next);
    }

    /**
     * Returns the stored schedule.
     *
     * @throws ConclaveException with {@link Reason#SCHEDULE_NOT_FOUND} if there is none
     */
    public ScheduleInfo get() {
        Wire.Schedule found = caller.call(new Wire.GetScheduleRequest().name(name)).schedule;
        return new ScheduleInfo(
                found.cron,
                found.timeZone.isEmpty() ? "UTC" : found.timeZone,
                found.job.queue,
                Map.copyOf(found.job.headers),
                List.copyOf(found.next),
                Optional.ofNullable(found.last),
                found.lastJobId,
                found.paused,
                found.problem);
    }

    /** Makes a job now, and returns its ID. */
    public long runNow() {
        return caller.call(new Wire.RunScheduleRequest().name(name)).jobId;
    }

    /** Makes no jobs until {@link #resume}. */
    public void pause() {
        caller.call(new Wire.PauseScheduleRequest().name(name));
    }

    /** Continues with the next time. */
    public void resume() {
        caller.call(new Wire.PauseScheduleRequest().name(name).resume(true));
    }

    /** Deletes the schedule. Its jobs stay. */
    public void delete() {
        caller.call(new Wire.DeleteScheduleRequest().name(name));
    }
}
