package cli

import (
	"strings"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/text/units"
)

// ParsePastTime parses a flag's value: a time in RFC 3339 or as commands print it, a local date and
// time, a time of today, or a duration before now.
func ParsePastTime(flag, given string, now time.Time) (time.Time, error) {
	at, ok := parseTime(given, now)
	switch {
	case !ok || at.Unix() <= 0:
		return at, UsageErrorf("%s %q: must be a time such as 14:05:30, '2026-03-01 14:05' or 2026-03-01T14:05:30Z, or an age such as 10m", flag, given)
	case at.After(now):
		return at, UsageErrorf("%s %q is in the future; it is now %s", flag, given, output.FormatTimeIn(now, now.Location()))
	}
	return at, nil
}

// ParseAge parses a value of ParsePastTime that is a duration before now.
func ParseAge(given string) (age time.Duration, ok bool) {
	age, ok = units.Duration(strings.TrimSuffix(given, " ago"))
	return age.Abs(), ok
}

func parseTime(given string, now time.Time) (time.Time, bool) {
	if age, ok := ParseAge(given); ok {
		return now.Add(-age), true
	}
	for _, text := range []string{given, strings.Replace(given, " ", "T", 1), now.Format("2006-01-02T") + given} {
		for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04"} {
			if at, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
				return at, true
			}
		}
	}
	// Go reads the abbreviation of any other zone as UTC, which would be hours off.
	at, err := time.ParseInLocation("2006-01-02 15:04:05 MST", given, now.Location())
	return at, err == nil && (at.Location() == now.Location() || at.Location() == time.UTC)
}
