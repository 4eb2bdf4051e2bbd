package schedules

import (
	"time"

	"github.com/netresearch/go-cron"
	"google.golang.org/protobuf/proto"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Before command format 7, both day fields of an expression had to match. A schedule that was stored then keeps that
// meaning up to the time at which the leader converts it, so times that match only now are never backfilled.

// unconverted is the formerUntil of a schedule that has not been converted.
var unconverted = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)

// timesOf returns the times of a stored schedule.
func timesOf(s *queryv1.ScheduleInfo) (*Times, error) {
	t, err := Parse(s.GetSchedule().GetCron(), s.GetSchedule().GetTimeZone())
	if err != nil {
		return nil, err
	}
	if t.formerUntil = unconverted; s.GetCrontabSinceMs() != 0 {
		t.formerUntil = time.UnixMilli(s.GetCrontabSinceMs())
	}
	return t, nil
}

// Change describes how the meaning of an expression differs from that before command format 7. It
// returns "" if it does not.
func Change(text string) string {
	e, err := parseExpression(text)
	switch {
	case err != nil:
	case e.interval%time.Second != 0:
		return "the interval is no longer rounded down to whole seconds"
	case e.former != nil && daysDiffer(e.former):
		return "it now fires if either the day of month or the day of week matches, as in crontab(5)"
	}
	return ""
}

// daysDiffer reports whether some day matches only one of the day fields. It must be fast: a new
// leader calls it for each unconverted schedule before it fires any.
func daysDiffer(s *cron.SpecSchedule) bool {
	if len(s.DomConstraints)+len(s.DowConstraints) > 0 {
		return true
	}
	const week = 1<<7 - 1
	if s.Dow&week != week { // each date falls on each day of the week in some year
		return true
	}
	for month := time.January; month <= time.December; month++ {
		length := time.Date(2000, month+1, 0, 0, 0, 0, 0, time.UTC).Day() // in a leap year
		if days := uint64(1)<<(length+1) - 2; s.Month&(1<<month) != 0 && s.Dom&days != days {
			return true
		}
	}
	return false
}

// NeedsConversion reports whether a schedule still has a former meaning that differs.
func NeedsConversion(s *queryv1.ScheduleInfo) bool {
	return s.GetCrontabSinceMs() == 0 && Change(s.GetSchedule().GetCron()) != ""
}

// Converted returns a schedule as it is after a conversion at the given time.
func Converted(s *queryv1.ScheduleInfo, now time.Time) *queryv1.ScheduleInfo {
	s = proto.CloneOf(s)
	s.CrontabSinceMs = now.UnixMilli()
	if t, err := timesOf(s); err == nil { // else Due reports the error
		s.DueMs = min(s.GetDueMs(), t.Next(now).UnixMilli())
	}
	return s
}
