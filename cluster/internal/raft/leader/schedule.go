package leader

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/schedules"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

const (
	// clockCheck is how often the wall clock is looked at: a timer does not notice when it is set.
	clockCheck = 10 * time.Second
	// fullPause is how long a schedule waits for room in a full queue.
	fullPause = 10 * time.Second
	// limitPause is how long it waits for its last job at a limit.
	limitPause = 3 * time.Second
)

// runSchedules makes the jobs of schedules when their times come by the cluster time, until
// the leadership ends.
func (l *Leader) runSchedules(ctx context.Context, moved <-chan struct{}) {
	for !l.config.Time.Known() {
		if !pause.Unless(ctx, moved, proposePause) {
			return
		}
	}
	firing := &duty{leader: l, name: "fire schedules", moved: moved}
	converting := &converter{duty: duty{leader: l, name: "convert schedules", moved: moved}}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-moved:
			return
		case <-ctx.Done():
			return
		case <-l.state.WakeMoved():
		case <-l.wallMoved:
		case <-timer.C:
		}
		converted := converting.run(ctx)
		wait := time.Duration(-1)
		if next, ok := l.state.NextWake(); ok {
			if wait = time.UnixMilli(next).Sub(l.config.Now()); wait <= 0 && !l.fireSchedules(ctx, firing) {
				wait = proposePause
			}
			wait = min(max(wait, 0), clockCheck)
		}
		if !converted && (wait < 0 || wait > convertPause) {
			wait = convertPause
		}
		if timer.Stop(); wait >= 0 {
			timer.Reset(wait)
		}
	}
}

// fireSchedules proposes the jobs that are due, and waits until they are decided. It returns false
// if the caller is to wait before it tries again.
func (l *Leader) fireSchedules(ctx context.Context, firing *duty) bool {
	now := l.config.Now()
	due, err := l.state.DueSchedules(ctx, now.UnixMilli())
	if err != nil || len(due) == 0 {
		return false
	}
	commands := make([]*logv1.Command, len(due))
	for i, s := range due {
		commands[i] = l.fire(s, now)
	}
	return len(firing.propose(ctx, commands)) == len(commands)
}

// fire returns the command for a schedule whose time has come.
func (l *Leader) fire(s *queryv1.ScheduleInfo, now time.Time) *logv1.Command {
	plan, err := schedules.Due(s, now)
	if err != nil {
		l.config.Log.Warn().Err(err).Str("schedule", s.GetName()).Msg("the schedule is paused")
		return &logv1.Command{NamespaceId: s.GetNamespaceId(), Body: &logv1.Command_PauseSchedule{PauseSchedule: &logv1.PauseSchedule{
			Name: s.GetName(), Paused: true, Problem: err.Error(), DueMs: s.GetDueMs(), Version: s.GetVersion(),
		}}}
	}
	fire := &logv1.FireSchedule{
		Name: s.GetName(), Version: s.GetVersion(), DueMs: s.GetDueMs(),
		NextMs: plan.Next.UnixMilli(), RetryMs: now.Add(fullPause).UnixMilli(), CatchUp: plan.CatchUp,
	}
	if l.config.AtLimit != nil && l.config.AtLimit(s.GetNamespaceId()) {
		fire.AtLimit, fire.RetryMs = true, now.Add(limitPause).UnixMilli()
	}
	for _, at := range plan.Times {
		fire.TimesMs = append(fire.TimesMs, at.UnixMilli())
	}
	if plan.Missed > 0 {
		fire.Missed, fire.LastMissedMs = plan.Missed, plan.LastMissed.UnixMilli()
	}
	return &logv1.Command{NamespaceId: s.GetNamespaceId(), Body: &logv1.Command_FireSchedule{FireSchedule: fire}}
}
