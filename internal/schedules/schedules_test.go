package schedules

import (
	"strings"
	"testing"
	"time"
)

// Guarantee P3: in an hour that clocks skip, the job comes right after it; in one that they show
// twice, it comes once.
func TestNextWhereClocksChange(t *testing.T) {
	for _, test := range []struct{ zone, cron, after, want string }{
		{"Europe/Berlin", "30 2 * * *", "2026-03-28T03:00:00+01:00", "03-29 03:30 +0200, 03-30 02:30 +0200"},
		{"Europe/Berlin", "30 2 * * *", "2026-10-24T03:00:00+02:00", "10-25 02:30 +0200, 10-26 02:30 +0100"},
		{"Europe/Berlin", "*/30 * * * *", "2026-10-25T02:15:00+02:00", "10-25 02:30 +0200, 10-25 02:00 +0100, 10-25 02:30 +0100, 10-25 03:00 +0100"},
		{"Africa/Cairo", "0 0 * * *", "2026-04-23T01:00:00+02:00", "04-24 01:00 +0300, 04-25 00:00 +0300"},
		{"Australia/Lord_Howe", "15 2 * * *", "2026-10-03T03:00:00+10:30", "10-04 02:45 +1100, 10-05 02:15 +1100"},
		{"Australia/Lord_Howe", "45 1 * * *", "2026-04-04T03:00:00+11:00", "04-05 01:45 +1100, 04-06 01:45 +1030"},
		{"America/New_York", "30 1 * * *", "2026-10-31T02:00:00-04:00", "11-01 01:30 -0400, 11-02 01:30 -0500"},
		{"America/New_York", "@hourly", "2026-11-01T00:30:00-04:00", "11-01 01:00 -0400, 11-01 01:00 -0500"},
		{"America/Havana", "@weekly", "2027-11-06T12:00:00-04:00", "11-07 00:00 -0400, 11-14 00:00 -0500"},
		{"America/Havana", "@monthly", "2026-10-31T12:00:00-04:00", "11-01 00:00 -0400, 12-01 00:00 -0500"},
		{"America/Havana", "0 */24 * * *", "2027-11-06T12:00:00-04:00", "11-07 00:00 -0400, 11-08 00:00 -0500"},
		{"America/Havana", "0 */12 * * *", "2027-11-06T12:00:00-04:00", "11-07 00:00 -0400, 11-07 12:00 -0500"},
		{"", "0 0 29 2 *", "2026-10-31T02:00:00Z", "02-29 00:00 +0000"},
	} {
		times, err := Parse(test.cron, test.zone)
		if err != nil {
			t.Errorf("%s in %s: %v", test.cron, test.zone, err)
			continue
		}
		after, err := time.Parse(time.RFC3339, test.after)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, at := range times.Following(after, strings.Count(test.want, ",")+1) {
			got = append(got, at.Format("01-02 15:04 -0700"))
		}
		if strings.Join(got, ", ") != test.want {
			t.Errorf("%s in %s after %s:\n got %s\nwant %s", test.cron, test.zone, test.after, strings.Join(got, ", "), test.want)
		}
	}
}

func TestSpellings(t *testing.T) {
	after := time.Date(2027, 1, 1, 10, 20, 30, 0, time.UTC) // a Friday
	for _, test := range []struct{ cron, want string }{
		{"0 6 1,15 * 5", "2027-01-08 06:00:00, 2027-01-15 06:00:00, 2027-01-22 06:00:00, 2027-01-29 06:00:00, 2027-02-01 06:00:00"},
		{"0 0 */2 * 1", "2027-01-11 00:00:00, 2027-01-25 00:00:00"},
		{"0 0 1-31 * 1", "2027-01-02 00:00:00, 2027-01-03 00:00:00"},
		{"0 0 1,* * 1", "2027-01-02 00:00:00"},
		{"0 0 */100,1-7 * MON", "2027-01-04 00:00:00, 2027-02-01 00:00:00"},
		{"0 0 ? * 7", "2027-01-03 00:00:00"},
		{"0 0 30 2 1", "2027-02-01 00:00:00"},
		{"0 0 29 2 */7", "2032-02-29 00:00:00, 2060-02-29 00:00:00, 2088-02-29 00:00:00, 2128-02-29 00:00:00"},
		{"*/60 * * * *", "2027-01-01 11:00:00, 2027-01-01 12:00:00"},
		{"0 */24 * * *", "2027-01-02 00:00:00, 2027-01-03 00:00:00"},
		{"0 0 L * *", "2027-01-31 00:00:00, 2027-02-28 00:00:00"},
		{"0 0 L * mon", "2027-01-04 00:00:00"},
		{"0 0 2W * *", "2027-02-02 00:00:00"},
		{"0 0 * * 5#3", "2027-01-15 00:00:00, 2027-02-19 00:00:00"},
		{"0 0 * JUL 5L", "2027-07-30 00:00:00"},
		{"0 0 * * FRI#L", "2027-01-29 00:00:00"},
		{" @Daily ", "2027-01-02 00:00:00"},
		{"@every 1d", "2027-01-02 10:20:30"},
		{"@every 1w1.5d30m", "2027-01-09 22:50:30"},
		{"@every 1500ms", "2027-01-01 10:20:31.5, 2027-01-01 10:20:33"},
	} {
		times, err := ParseNew(test.cron, "")
		if err != nil {
			t.Error(err)
			continue
		}
		var got []string
		for _, at := range times.Following(after, strings.Count(test.want, ",")+1) {
			got = append(got, at.Format(time.DateTime+".999"))
		}
		if strings.Join(got, ", ") != test.want {
			t.Errorf("%s:\n got %s\nwant %s", test.cron, strings.Join(got, ", "), test.want)
		}
	}
}

func TestZoneIgnoresCase(t *testing.T) {
	for _, want := range []string{"UTC", "CET", "Europe/Berlin", "America/New_York", "America/Port-au-Prince", "US/Eastern", "Etc/GMT+5"} {
		for _, name := range []string{strings.ToLower(want), strings.ToUpper(want)} {
			// A file system that ignores case finds the zone under the given name.
			if zone, err := Zone(name); err != nil || !strings.EqualFold(zone.String(), want) {
				t.Errorf("%s: got %v, %v", name, zone, err)
			}
		}
	}
}

func TestParseRejects(t *testing.T) {
	for _, test := range []struct{ cron, zone, want string }{
		{"", "", "expected 5 fields"},
		{"0 0 3 * * *", "", "found 6"},
		{"61 * * * *", "", `"61" is not a valid minute; use 0-59`},
		{"H * * * *", "", "not a valid minute"},
		{", * * * *", "", "not a valid minute"},
		{"*-5 * * * *", "", "not a valid minute"},
		{"0 */0 * * *", "", "not a valid hour"},
		{"0 0 0 * *", "", "not a valid day of month"},
		{"0 0 * 13 *", "", "not a valid month"},
		{"0 0 * * 5#6", "", "not a valid day of week"},
		{"0 0 * * L", "", "not a valid day of week"},
		{"*/90 * * * *", "", "@every 90m"},
		{"0 0 */45 * *", "", "selects only one day of month"},
		{"0 0 30 2 *", "", "never fires"},
		{"0 0 31 4,6 */2", "Europe/Berlin", "never fires"},
		{"0 0 */31 * 5#3", "", "never fires"},
		{"@reboot", "", "@hourly"},
		{"@manual", "", "@hourly"},
		{"@every", "", "between 1s and 10 years"},
		{"@every 100ms", "", "between 1s and 10 years"},
		{"@every 1 30m", "", "between 1s and 10 years"},
		{"@every 1d-1h", "", "between 1s and 10 years"},
		{"@every 4000d", "", "between 1s and 10 years"},
		{"@every 999999w", "", "between 1s and 10 years"},
		{"0 3 * * *", "Mars/Base", "unknown time zone"},
		{"0 3 * * *", "Local", "unknown time zone"},
		{"0 3 * * *", "local", "unknown time zone"},
		{"TZ=UTC 0 3 * * *", "", "not part of the expression"},
	} {
		if _, err := ParseNew(test.cron, test.zone); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%q in %q: %v, want %q", test.cron, test.zone, err, test.want)
		}
	}
}
