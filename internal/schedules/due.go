package schedules

import (
	"errors"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

const (
	// maxMissed is how many missed times get a job each.
	maxMissed = 100
	// lateness is how long a job can be late before its time counts as missed.
	lateness = time.Minute
	// suspicious is how much too late a time can be before the clock is doubted: a clock that
	// jumped ahead by years would move all schedules there. It also limits the work of Due.
	suspicious = 31 * 24 * time.Hour
)

// ErrClock is the problem of a time that is long ago.
var ErrClock = errors.New("its time was more than 31 days ago: check the nodes' clocks, then run conclave schedule resume")

// Plan is what a schedule has to do now.
type Plan struct {
	// Times get a job each, and Next is the time after them.
	Times []time.Time
	Next  time.Time
	// CatchUp reports that Times has missed times that are to get a job each.
	CatchUp bool
	// Missed is the number of times that the missed policy drops, and LastMissed the last of them.
	Missed     int64
	LastMissed time.Time
}

// Due returns what a schedule has to do now.
func Due(s *queryv1.ScheduleInfo, now time.Time) (Plan, error) {
	t, err := timesOf(s)
	if err != nil {
		return Plan{}, err
	}
	due := firstOpen(s, t, now)
	switch {
	case s.GetResumed():
		return Plan{Next: t.Next(now)}, nil
	case due.After(now): // resumed before its time, which a clock that ran ahead may have put too late
		return Plan{Next: time.UnixMilli(min(due.UnixMilli(), t.Next(now).UnixMilli()))}, nil
	case now.Sub(due) > suspicious:
		return Plan{}, ErrClock
	}

	p := Plan{Next: due}
	if t.interval > 0 { // there may be millions of times
		p.Missed = max(int64(now.Sub(due)/t.interval)-maxMissed, 0)
		p.Next = due.Add(time.Duration(p.Missed) * t.interval)
	}
	policy, keep := s.GetSchedule().GetMissed(), 1
	if policy == logv1.Missed_MISSED_ALL {
		keep = maxMissed
	}
	for ; !p.Next.After(now); p.Next = t.Next(p.Next) {
		if p.Times = append(p.Times, p.Next); len(p.Times) > keep {
			p.dropFirst()
		}
	}
	late := now.Sub(p.Times[0]) > lateness
	if policy == logv1.Missed_MISSED_NONE && late {
		p.dropFirst()
	}
	p.CatchUp = policy == logv1.Missed_MISSED_ALL && (late || len(p.Times) > 1)
	return p, nil
}

func (p *Plan) dropFirst() {
	p.Missed, p.LastMissed, p.Times = p.Missed+1, p.Times[0], p.Times[1:]
}

// Upcoming returns the next n times of a schedule, none if it is paused or cannot be parsed.
func Upcoming(s *queryv1.ScheduleInfo, n int) []time.Time {
	t, err := timesOf(s)
	if err != nil || s.GetPaused() {
		return nil
	}
	due := time.UnixMilli(s.GetDueMs())
	if s.GetResumed() {
		return t.Following(due, n)
	}
	return append([]time.Time{due}, t.Following(due, n-1)...)
}

// smallJump is the largest jump of the clock that schedules just wait out.
const smallJump = 10 * time.Second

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
