package leader

import (
	"slices"
	"testing"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Guarantee P1: a leader asks for jobs of the times that are due, and of none before them.
func TestFire(t *testing.T) {
	due := time.Unix(1_000_000_000, 0)
	s := &queryv1.ScheduleInfo{
		Name: "s", Version: 7, DueMs: due.UnixMilli(), LastMs: due.Add(-time.Second).UnixMilli(),
		Schedule: &logv1.Schedule{Cron: "@every 1s", Missed: logv1.Missed_MISSED_ALL},
	}
	fire := New(nil, nil, Config{}).fire(s, due.Add(1500*time.Millisecond)).GetFireSchedule()
	if want := []int64{due.UnixMilli(), due.UnixMilli() + 1000}; !slices.Equal(fire.GetTimesMs(), want) {
		t.Errorf("jobs for %v, want %v", fire.GetTimesMs(), want)
	}
	if fire.GetVersion() != 7 || fire.GetDueMs() != s.GetDueMs() || fire.GetNextMs() != due.UnixMilli()+2000 {
		t.Errorf("the schedule is not the one that was looked at, or goes on at another time: %v", fire)
	}
}
