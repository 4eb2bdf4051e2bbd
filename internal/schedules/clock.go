package schedules

import (
	"time"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

const (
	// RewindFormat is the first command format in which a schedule records that it was moved back.
	RewindFormat = 15
	// smallJump is the largest jump of the clock that schedules just wait out.
	smallJump = 10 * time.Second
)

// Stranded reports whether a schedule waits for a later time than its next one, because the clock was set
// back. It may wait if the only time in between already has its job.
func Stranded(s *queryv1.ScheduleInfo, now time.Time) bool {
	due, soon := time.UnixMilli(s.GetDueMs()), now.Add(smallJump)
	if s.GetPaused() || !due.After(soon) {
		return false
	}
	t, err := timesOf(s)
	if err != nil {
		return false // the schedule is paused when it is due
	}
	next := t.Next(soon).UnixMilli()
	return next < s.GetDueMs() && next != s.GetLastMs()
}

// PausedByWrongClock reports whether ErrClock has paused a schedule, and no longer applies.
func PausedByWrongClock(s *queryv1.ScheduleInfo, now time.Time) bool {
	return s.GetPaused() && s.GetProblem() == ErrClock.Error() && now.Sub(time.UnixMilli(s.GetDueMs())) <= suspicious
}

// firstOpen returns a schedule's first time without a job. That is its due time, unless the clock was set
// back and has now jumped forward again: the times that it skipped had their jobs before.
func firstOpen(s *queryv1.ScheduleInfo, t *Times, now time.Time) time.Time {
	due, former := time.UnixMilli(s.GetDueMs()), time.UnixMilli(s.GetRewoundFromMs())
	switch {
	case !due.Before(former) || now.Sub(due) <= smallJump:
	case !t.Next(now.Add(smallJump)).Before(former):
		return former
	case now.Sub(due) > suspicious: // no reason for ErrClock, since the clock has been further before
		return t.Next(now)
	}
	return due
}
