package schedules

import (
	"errors"
	"strings"
	"testing"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

func days(times ...time.Time) string {
	var texts []string
	for _, at := range times {
		texts = append(texts, at.UTC().Format("Jan2"))
	}
	return strings.Join(texts, " ")
}

// Guarantee P5: what was missed gets one job, one each, or none.
func TestDue(t *testing.T) {
	due := time.Date(2026, 12, 1, 3, 0, 0, 0, time.UTC)
	for name, test := range map[string]struct {
		policy      logv1.Missed
		late        time.Duration
		times, next string
		missed      int64
		catchUp     bool
	}{
		"in time":                   {logv1.Missed_MISSED_NONE, time.Second, "Dec1", "Dec2", 0, false},
		"in time, all":              {logv1.Missed_MISSED_ALL, time.Second, "Dec1", "Dec2", 0, false},
		"late, all":                 {logv1.Missed_MISSED_ALL, time.Hour, "Dec1", "Dec2", 0, true},
		"a night was missed, once":  {logv1.Missed_MISSED_UNSPECIFIED, 49 * time.Hour, "Dec3", "Dec4", 2, false},
		"a night was missed, all":   {logv1.Missed_MISSED_ALL, 49 * time.Hour, "Dec1 Dec2 Dec3", "Dec4", 0, true},
		"a night was missed, none":  {logv1.Missed_MISSED_NONE, 49 * time.Hour, "", "Dec4", 3, false},
		"exactly at the next night": {logv1.Missed_MISSED_NONE, 24 * time.Hour, "Dec2", "Dec3", 1, false},
		"resumed before its time":   {logv1.Missed_MISSED_ALL, -time.Hour, "", "Dec1", 0, false},
		"put too late by a clock":   {logv1.Missed_MISSED_ALL, -49 * time.Hour, "", "Nov29", 0, false},
	} {
		info := &queryv1.ScheduleInfo{DueMs: due.UnixMilli(), Schedule: &logv1.Schedule{Cron: "0 3 * * *", Missed: test.policy}}
		p, err := Due(info, due.Add(test.late))
		if err != nil || days(p.Times...) != test.times || days(p.Next) != test.next || p.Missed != test.missed || p.CatchUp != test.catchUp {
			t.Errorf("%s: got %+v, %v; want %+v", name, p, err, test)
		}
	}
	// Guarantee P6: a clock that is years ahead moves nothing.
	info := &queryv1.ScheduleInfo{DueMs: due.UnixMilli(), Schedule: &logv1.Schedule{Cron: "0 3 * * *"}}
	if _, err := Due(info, due.AddDate(10, 0, 0)); !errors.Is(err, ErrClock) {
		t.Errorf("ten years late: %v", err)
	}
	info.Resumed = true
	if p, err := Due(info, due.AddDate(10, 0, 0)); err != nil || len(p.Times) != 0 || p.Next.Year() != 2036 {
		t.Errorf("resumed after ten years: %+v, %v", p, err)
	}
}

// Guarantee P5: after a long outage, the last 100 times get a job.
func TestDueAfterMillionsOfTimes(t *testing.T) {
	due := time.Date(2026, 12, 1, 3, 0, 0, 0, time.UTC)
	now := due.AddDate(0, 0, 30)
	p, err := Due(&queryv1.ScheduleInfo{DueMs: due.UnixMilli(), Schedule: &logv1.Schedule{Cron: "@every 1s", Missed: logv1.Missed_MISSED_ALL}}, now)
	if err != nil || len(p.Times) != 100 {
		t.Fatalf("got %d times, %v", len(p.Times), err)
	}
	if !p.Times[99].Equal(now) || p.Missed != 30*86400-99 || !p.LastMissed.Equal(now.Add(-100*time.Second)) {
		t.Errorf("the last job is for %v; %d were missed, the last at %v", p.Times[99], p.Missed, p.LastMissed)
	}
}
