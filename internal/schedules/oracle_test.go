package schedules

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// crontab is a random expression together with the values that it selects. The oracle shares no
// code with the package, and does not parse the text.
type crontab struct {
	text   [5]string
	values [5]map[int]bool
}

func randomCrontab(r *rand.Rand) (c crontab) {
	for i, f := range []struct {
		low, high, starPercent int
		names                  string
	}{
		{0, 59, 15, ""}, {0, 23, 25, ""}, {1, 31, 40, ""},
		{1, 12, 75, "- jan feb mar apr may jun jul aug sep oct nov dec"}, {0, 7, 40, "SUN MON TUE WED THU FRI SAT 7"},
	} {
		pick := func(low int) int {
			if i == 1 && low <= 3 && r.IntN(2) == 0 { // the hours at which clocks change
				return low + r.IntN(4-low)
			}
			return low + r.IntN(f.high-low+1)
		}
		spell := func(n int) string {
			if f.names != "" && r.IntN(3) == 0 {
				return strings.Fields(f.names)[n]
			}
			return fmt.Sprint(n)
		}
		c.values[i] = map[int]bool{}
		var parts []string
		for more := true; more; more = r.IntN(3) == 0 {
			from, to, step, text := f.low, f.high, 1, "*"
			switch kind := r.IntN(4); {
			case len(parts) == 0 && r.IntN(100) < f.starPercent, r.IntN(50) == 0:
			case kind == 0:
				step = 1 + r.IntN(min([]int{60, 24, 31, 12, 7}[i], 7+r.IntN(60)))
				text = fmt.Sprint("*/", step)
			case kind == 1:
				from = pick(f.low)
				to, text = from, spell(from)
			default:
				from = pick(f.low)
				to = pick(from)
				if text = spell(from) + "-" + spell(to); kind == 2 {
					step = 1 + r.IntN(6)
					text += fmt.Sprint("/", step)
				}
			}
			for n := from; n <= to; n += step {
				c.values[i][n] = true
			}
			parts = append(parts, text)
		}
		c.text[i] = strings.Join(parts, ",")
	}
	return c
}

func (c crontab) String() string { return strings.Join(c.text[:], " ") }

func (c crontab) matchesDay(wall time.Time) bool {
	date := c.values[2][wall.Day()]
	weekday := c.values[4][int(wall.Weekday())] || wall.Weekday() == time.Sunday && c.values[4][7]
	if c.text[2][0] == '*' || c.text[4][0] == '*' {
		return c.values[3][int(wall.Month())] && date && weekday
	}
	return c.values[3][int(wall.Month())] && (date || weekday)
}

func (c crontab) matches(wall time.Time) bool {
	return c.values[0][wall.Minute()] && c.values[1][wall.Hour()] && c.matchesDay(wall)
}

// fires returns the times in (from, to], by watching the zone's clock minute by minute.
func (c crontab) fires(zone *time.Location, from, to time.Time) (times []int64) {
	wallAt := func(t time.Time) time.Time {
		_, offset := t.In(zone).Zone()
		return t.UTC().Add(time.Duration(offset) * time.Second)
	}
	everyHour := c.text[1] == "*" || c.text[1] == "*/1"
	start := from.Truncate(time.Minute).Add(-25 * time.Hour) // a change before from still has effects
	latest := wallAt(start)
	var madeUp time.Time
	for t := start; !t.After(to); t = t.Add(time.Minute) {
		wall := wallAt(t)
		for skipped := latest.Add(time.Minute); skipped.Before(wall); skipped = skipped.Add(time.Minute) {
			if c.matches(skipped) {
				madeUp = t.Add(skipped.Sub(latest) - time.Minute)
				break
			}
		}
		fresh := wall.After(latest)
		if fresh {
			latest = wall
		}
		if t.After(from) && (t.Equal(madeUp) || (fresh || everyHour) && c.matches(wall)) {
			times = append(times, t.Unix())
		}
	}
	return times
}

// firstDay returns the first matching day from 2027 on, or zero if the calendar's cycle has none.
func (c crontab) firstDay() time.Time {
	for day := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC); day.Year() < 2027+28; day = day.Add(24 * time.Hour) {
		if c.matchesDay(day) {
			return day
		}
	}
	return time.Time{}
}

// Guarantees P3, P8.
func TestRandomExpressionsAgainstOracle(t *testing.T) {
	testtier.Slow(t)
	for i, change := range []struct{ zone, day string }{
		{"UTC", "2028-02-29"}, {"Asia/Kathmandu", "2027-01-01"},
		{"Europe/Berlin", "2027-03-28"}, {"Europe/Berlin", "2027-10-31"}, {"Europe/Berlin", "2040-12-31"},
		{"America/New_York", "2027-03-14"}, {"America/New_York", "2027-11-07"},
		{"Australia/Lord_Howe", "2027-04-04"}, {"Australia/Lord_Howe", "2027-10-03"}, // by 30 minutes
		{"Pacific/Chatham", "2027-04-04"}, {"Pacific/Chatham", "2027-09-26"}, // at 02:45
		{"Antarctica/Troll", "2027-03-28"}, {"Antarctica/Troll", "2027-10-31"}, // by two hours
		{"America/Havana", "2027-03-14"}, {"America/Havana", "2026-11-01"}, // midnight is skipped, or repeats
		{"America/Santiago", "2027-04-04"}, {"America/Santiago", "2027-09-05"}, // back into the day before
		{"Pacific/Apia", "2011-12-30"}, // a whole day is skipped
	} {
		day, err := time.Parse(time.DateOnly, change.day)
		if err != nil {
			t.Fatal(err)
		}
		r, compared := rand.New(rand.NewPCG(26, uint64(i))), 0
		for range 100 {
			c := randomCrontab(r)
			times, err := ParseNew(c.String(), change.zone)
			if never := c.firstDay().IsZero(); never != (err != nil) {
				t.Fatalf("%s: never fires: %v; got the error %v", c, never, err)
			} else if never {
				continue
			}
			from, to := day.Add(-time.Duration(r.Int64N(int64(48*time.Hour)))), day.Add(48*time.Hour)
			want := c.fires(times.Zone(), from, to)
			var got []int64
			for at := times.Next(from); !at.After(to) && len(got) <= len(want); at = times.Next(at) {
				got = append(got, at.Unix())
			}
			if !slices.Equal(got, want) {
				t.Fatalf("%s in %s after %v:\n got %v\nwant %v", c, change.zone, from, got, want)
			}
			compared += len(want)
		}
		if compared < 1000 {
			t.Errorf("%v: only %d times were compared", change, compared)
		}
	}
}

// Guarantee P8: an expression is rejected exactly if no day matches, however rare its days are.
func TestRareDays(t *testing.T) {
	for date := 28; date <= 31; date++ {
		for month := 1; month <= 12; month++ {
			c := crontab{
				text:   [5]string{"0", "0", fmt.Sprint(date), fmt.Sprint(month), "*/7"},
				values: [5]map[int]bool{2: {date: true}, 3: {month: true}, 4: {0: true}},
			}
			var got time.Time
			if times, err := ParseNew(c.String(), ""); err == nil {
				got = times.Next(time.Date(2026, 12, 31, 12, 0, 0, 0, time.UTC))
			}
			if want := c.firstDay(); !got.Equal(want) {
				t.Errorf("%s: got %v, want %v", c, got, want)
			}
		}
	}
}
