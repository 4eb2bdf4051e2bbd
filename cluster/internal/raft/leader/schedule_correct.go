package leader

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/schedules"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

const (
	// jumpCheck is how often the leader checks whether the time has jumped by more than that.
	jumpCheck = time.Second
	// correctPause is how often all schedules are checked without a jump, because a backup can bring some
	// from a wrong clock.
	correctPause = 10 * time.Minute
)

var errNotCorrected = errors.New("a correction was not committed")

// correctSchedules restarts the schedules that a wrong clock has stopped (guarantee P10), until the
// leadership ends. It checks them when the term begins, and after each jump of the time.
func (l *Leader) correctSchedules(ctx context.Context, moved <-chan struct{}) {
	if l.config.Schedules == nil {
		return
	}
	correcting := &duty{leader: l, name: "correct schedules", moved: moved}
	var due time.Time
	last, lastAt := l.config.Time.Now().Round(0), time.Now()
	for pause.Unless(ctx, moved, jumpCheck) {
		now, at := l.config.Time.Now().Round(0), time.Now()
		if (now.Sub(last) - at.Sub(lastAt)).Abs() > jumpCheck {
			due = at
		}
		last, lastAt = now, at
		if at.Before(due) || !l.config.Time.Agreed() {
			continue
		}
		err := l.config.Schedules(ctx, func(page []*queryv1.ScheduleInfo) error {
			if commands := l.corrections(page); len(commands) > 0 && len(correcting.propose(ctx, commands)) < len(commands) {
				return errNotCorrected
			}
			return nil
		})
		if err == nil {
			due = at.Add(correctPause)
		} else if ctx.Err() == nil {
			l.retries.Info().Err(err).Msg("retrying the correction of schedules")
		}
	}
}

// corrections returns the commands for the schedules that a wrong clock has stopped.
func (l *Leader) corrections(page []*queryv1.ScheduleInfo) (commands []*logv1.Command) {
	now := l.config.Now()
	for _, s := range page {
		switch {
		case schedules.Stranded(s, now):
			l.config.Log.Warn().Uint32("namespace", s.GetNamespaceId()).Str("schedule", s.GetName()).Time("due", time.UnixMilli(s.GetDueMs())).
				Msg("the clock was set back, so the schedule continues from the present")
			commands = append(commands, l.fire(s, now))
		case schedules.PausedByWrongClock(s, now):
			l.config.Log.Warn().Uint32("namespace", s.GetNamespaceId()).Str("schedule", s.GetName()).
				Msg("the clock was corrected, so the schedule is resumed")
			// A resume before the due time keeps that time, so the missed policy applies.
			commands = append(commands, &logv1.Command{NamespaceId: s.GetNamespaceId(), Body: &logv1.Command_PauseSchedule{PauseSchedule: &logv1.PauseSchedule{
				Name: s.GetName(), OnlyVersion: s.GetVersion(), DueMs: min(s.GetDueMs()-1, now.UnixMilli()),
			}}})
		case !s.GetPaused() && s.GetProblem() != "" && s.GetDueMs() <= now.UnixMilli(): // a wrong clock may have timed its retry
			commands = append(commands, l.fire(s, now))
		}
	}
	return commands
}
