package servertest

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
)

// awaitSchedule polls a schedule until a condition holds.
func awaitSchedule(t *testing.T, s *conclave.ScheduleAdmin, done func(*conclave.ScheduleInfo) bool) *conclave.ScheduleInfo {
	t.Helper()
	const timeout = 30 * time.Second
	ctx := testkit.Within(t, timeout)
	var info *conclave.ScheduleInfo
	testkit.Until(t, timeout, "the schedule's state", func() bool {
		info = testkit.Value(s.Info(ctx))(t)
		return done(info)
	})
	return info
}

// Guarantee P8.
func TestScheduleTakesEitherDay(t *testing.T) {
	next, err := alone(t).Schedule("report").Create(t.Context(), conclave.Schedule{Cron: "0 6 1,15 * 5", TimeZone: "utc", Queue: "q"})
	if err != nil || len(next) != 10 || time.Until(next[0]) > 7*24*time.Hour {
		t.Fatalf("got %v, %v", next, err)
	}
	var want []time.Time
	for at := next[0]; len(want) < len(next); at = at.AddDate(0, 0, 1) {
		if at.Day() == 1 || at.Day() == 15 || at.Weekday() == time.Friday {
			want = append(want, at)
		}
	}
	if !slices.EqualFunc(next, want, time.Time.Equal) {
		t.Errorf("got %v, want %v", next, want)
	}
}

// Guarantee P7: what a deployment does to a schedule does not restart its interval.
func TestScheduleKeepsItsNextTime(t *testing.T) {
	ctx, s := t.Context(), alone(t).Schedule("daily")
	daily := conclave.Schedule{Cron: "@every 1d1ms", Queue: "q"} // not rounded to seconds, so any restart shows
	want, err := s.Create(ctx, daily)
	if err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func() error{
		"resume":           func() error { return s.Resume(ctx) },
		"pause and resume": func() error { return errors.Join(s.Pause(ctx), s.Resume(ctx)) },
		"replace":          func() error { _, err := s.Create(ctx, daily, conclave.Replace()); return err },
		"run":              func() error { _, err := s.Run(ctx); return err },
	} {
		if err := change(); err != nil {
			t.Fatal(err)
		}
		if info, err := s.Info(ctx); err != nil || !slices.EqualFunc(info.Next, want, time.Time.Equal) {
			t.Errorf("after %s: %+v, %v; want the times %v", name, info, err, want)
		}
	}
}

// Guarantee P4.
func TestScheduleNeverOverlaps(t *testing.T) {
	testtier.Slow(t)
	ctx, c := t.Context(), alone(t)
	s := c.Schedule("sync")
	if _, err := s.Create(ctx, conclave.Schedule{Cron: "@every 1s", Queue: "old", NoOverlap: true}); err != nil {
		t.Fatal(err)
	}
	jobs, err := open(t, c).Worker("old").Claim(ctx, 1)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Run(ctx); !errors.Is(err, conclave.ErrWrongState) {
		t.Errorf("a manual run: %v", err)
	}
	if err := s.Delete(ctx); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Create(ctx, conclave.Schedule{Cron: "@every 1s", Queue: "new", NoOverlap: true}); err != nil {
		t.Fatal(err)
	}
	info := awaitSchedule(t, s, func(i *conclave.ScheduleInfo) bool { return i.Skipped+i.Jobs > 0 })
	if info.Jobs != 0 || !slices.Equal(info.BlockedBy, []conclave.ScheduledJob{{Queue: "old", ID: jobs[0].ID}}) {
		t.Errorf("while the job runs: %+v", info)
	}
	if err := jobs[0].Ack(ctx); err != nil {
		t.Fatal(err)
	}
	awaitSchedule(t, s, func(i *conclave.ScheduleInfo) bool { return i.Jobs == 1 })
}
