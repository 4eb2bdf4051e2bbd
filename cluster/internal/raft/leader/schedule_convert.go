package leader

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/internal/schedules"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// convertPause is how long the converter waits for the other nodes' upgrade, or after a failure.
const convertPause = 250 * time.Millisecond

var errNotConverted = errors.New("a conversion was not committed")

// converter gives the schedules that an earlier release stored their crontab meaning.
type converter struct {
	duty
	visited uint64              // see Config.OldSchedules
	warned  map[scheduleID]bool // until a pass succeeds
	retryAt time.Time
}

type scheduleID struct {
	namespace uint32
	name      string
}

// run converts the schedules that need it. It returns false if the caller must call it again.
func (c *converter) run(ctx context.Context) bool {
	l := c.leader
	if l.config.OldSchedules == nil {
		return true
	}
	if time.Now().Before(c.retryAt) {
		return false
	}
	visited, err := l.config.OldSchedules(ctx, c.visited, func(page []*queryv1.ScheduleInfo) error {
		var commands []*logv1.Command
		for _, s := range page {
			if schedules.NeedsConversion(s) {
				commands = append(commands, c.convert(s, l.config.Now()))
			}
		}
		if len(commands) > 0 && len(c.propose(ctx, commands)) < len(commands) {
			return errNotConverted
		}
		return nil
	})
	if err != nil {
		if ctx.Err() == nil {
			l.config.Log.Info().Err(err).Msg("retrying the conversion of schedules")
		}
		c.retryAt = time.Now().Add(convertPause)
		return false
	}
	c.visited, c.warned = visited, nil
	return true
}

// convert returns the command that converts a schedule. It warns before the commit, so that a
// crash cannot lose the warning.
func (c *converter) convert(s *queryv1.ScheduleInfo, now time.Time) *logv1.Command {
	if id := (scheduleID{s.GetNamespaceId(), s.GetName()}); !c.warned[id] {
		if c.warned == nil {
			c.warned = make(map[scheduleID]bool)
		}
		c.warned[id] = true
		c.leader.config.Log.Warn().Uint32("namespace", s.GetNamespaceId()).Str("schedule", s.GetName()).
			Str("cron", s.GetSchedule().GetCron()).Str("change", schedules.Change(s.GetSchedule().GetCron())).
			Msg("the meaning of the schedule's expression has changed; earlier times get no extra jobs")
	}
	return &logv1.Command{NamespaceId: s.GetNamespaceId(), Body: &logv1.Command_FireSchedule{FireSchedule: &logv1.FireSchedule{
		Name: s.GetName(), Version: s.GetVersion(), DueMs: s.GetDueMs(),
		ConvertMs: now.UnixMilli(), NextMs: schedules.Converted(s, now).GetDueMs(),
	}}}
}
