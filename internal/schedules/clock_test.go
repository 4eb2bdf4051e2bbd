package schedules

import (
	"testing"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

func TestStranded(t *testing.T) {
	midnight := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		cron      string
		last, due time.Duration
		want      bool
	}{
		"on time":                {"0 3 * * *", -21 * time.Hour, 3 * time.Hour, false},
		"a new interval":         {"@every 1h", 0, time.Hour, false},
		"a small jump":           {"@every 1s", 5 * time.Second, 6 * time.Second, false},
		"the next job ran early": {"0 3 * * *", 3 * time.Hour, 27 * time.Hour, false},
		"the next job was lost":  {"0 3 * * *", -21 * time.Hour, 27 * time.Hour, true},
		"days ahead":             {"0 3 * * *", 51 * time.Hour, 75 * time.Hour, true},
		"hours ahead":            {"@every 2s", 2 * time.Hour, 2*time.Hour + 2*time.Second, true},
	} {
		s := &queryv1.ScheduleInfo{
			Schedule: &logv1.Schedule{Cron: c.cron}, LastMs: midnight.Add(c.last).UnixMilli(), DueMs: midnight.Add(c.due).UnixMilli(),
		}
		if got := Stranded(s, midnight); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
		if s.Paused = true; Stranded(s, midnight) || PausedByWrongClock(s, midnight) {
			t.Errorf("%s: a manual pause would end", name)
		}
	}
}
