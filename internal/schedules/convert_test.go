package schedules

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/netresearch/go-cron"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Guarantee P9: times that match only by the crontab meaning fire from the conversion on.
func TestConversionDoesNotBackfill(t *testing.T) {
	day := func(month time.Month, day, hour int) time.Time {
		return time.Date(2027, month, day, hour, 0, 0, 0, time.UTC)
	}
	stored := func(due time.Time, policy logv1.Missed) *queryv1.ScheduleInfo {
		return &queryv1.ScheduleInfo{DueMs: due.UnixMilli(), Schedule: &logv1.Schedule{Cron: "0 6 1,15 * 5", Missed: policy}}
	}
	waiting := stored(day(10, 1, 6), logv1.Missed_MISSED_ALL)
	if got := days(Upcoming(waiting, 2)...); got != "Oct1 Oct15" {
		t.Errorf("before the conversion: %s", got)
	}
	if got := days(Upcoming(Converted(waiting, day(1, 25, 0)), 3)...); got != "Jan29 Feb1 Feb5" {
		t.Errorf("after the conversion: %s", got)
	}

	// The node is down from before January 1 until January 25. It converts the schedule, and is down
	// again until January 30.
	for policy, want := range map[logv1.Missed][2]string{
		logv1.Missed_MISSED_ALL:         {"Jan1 Jan15", "Jan1 Jan15 Jan29"},
		logv1.Missed_MISSED_UNSPECIFIED: {"Jan15", "Jan29"},
		logv1.Missed_MISSED_NONE:        {"", ""},
	} {
		s := Converted(stored(day(1, 1, 6), policy), day(1, 25, 0))
		if p, err := Due(s, day(1, 25, 0)); err != nil || days(p.Times...) != want[0] || days(p.Next) != "Jan29" {
			t.Errorf("%v on January 25: %+v, %v", policy, p, err)
		}
		if p, err := Due(s, day(1, 30, 0)); err != nil || days(p.Times...) != want[1] || days(p.Next) != "Feb1" {
			t.Errorf("%v on January 30: %+v, %v", policy, p, err)
		}
	}

	// By the former meaning, this one has no further time.
	never := &queryv1.ScheduleInfo{DueMs: day(2, 1, 0).UnixMilli(), Schedule: &logv1.Schedule{Cron: "0 0 30 2 1"}}
	if got := days(Upcoming(never, 2)...); got != "Feb1 Feb8" {
		t.Errorf("without a former time: %s", got)
	}
}

func TestDaysDifferMatchesTheTimes(t *testing.T) {
	for _, dates := range []string{"1-28 2", "1-29 2", "1-30 2,4", "1-30 4,12", "1-31 *", "2-31 1", "1,* *"} {
		for _, weekdays := range []string{"0-6", "1-7", "1-6", "0-5", "1,*"} {
			text := "0 6 " + dates + " " + weekdays
			e, err := parseExpression(text)
			if err != nil {
				t.Fatal(err)
			}
			want := false
			for day := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC); day.Year() < 2001 && !want; day = day.AddDate(0, 0, 1) {
				want = !e.cron.Next(day).Equal(e.former.Next(day))
			}
			if got := daysDiffer(e.former); got != want {
				t.Errorf("%s: got %v, want %v", text, got, want)
			}
		}
	}
}

func TestChange(t *testing.T) {
	for cron, want := range map[string]bool{
		"0 6 1,15 * 5": true, "0 0 1-31 * 1": true, "0 0 13 * 0-6": true, "0 0 29 2 2": true, "@every 1500ms": true, "0 0 30 2 1": true,
		"0 0 1-31 * 0-7": false, "0 0 1-29 2 0-6": false, "0 0 */2 * 1": false, "0 0 ? * 1": false, "@weekly": false, "@every 90s": false,
		"0 0 L * *": false, "*/60 * * * *": false, "@every 1d": false,
	} {
		if changed := Change(cron) != ""; changed != want {
			t.Errorf("%q: changed is %v", cron, changed)
		}
	}
}

// Promise U1: every expression that f6274449 accepted loads, and has the same times unless Change
// reports it. That release used cron.ParseStandard.
func TestReleasedExpressionsLoad(t *testing.T) {
	texts := []string{
		"0 22-2 * NOV-FEB fri-mon", "5/15 * ? * ?", "*-5 1,,2 +3 * 1/2", "0\t0  * * 7-2/2", "0 0 29 2 2",
		"@annually", "@midnight", "@every +1h0m", "@every_start 90s", "@every_aligned 500000h", "@every 1.9s",
	}
	listed, r := len(texts), rand.New(rand.NewPCG(26, 0))
	for range 300 {
		texts = append(texts, randomCrontab(r).String())
	}
	now := time.Date(2027, 1, 1, 0, 0, 0, 1e8, time.UTC)
	for i, text := range texts {
		released, err := cron.ParseStandard(text)
		if err != nil || released.Next(now).IsZero() {
			if i < listed {
				t.Errorf("the release rejects %q: %v", text, err)
			}
			continue
		}
		times, err := Parse(text, "")
		if err != nil {
			t.Error(err)
			continue
		}
		if Change(text) != "" {
			continue
		}
		for at, n := now, 0; n < 20 && !released.Next(at).IsZero(); at, n = released.Next(at), n+1 {
			if got, want := times.Next(at), released.Next(at); !got.Equal(want) {
				t.Fatalf("%q after %v: got %v, want %v", text, at, got, want)
			}
		}
	}
}
