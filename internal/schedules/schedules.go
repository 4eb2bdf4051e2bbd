// Package schedules works out when schedules make jobs. Only this package reads cron expressions
// and time zones.
package schedules

import (
	"fmt"
	"regexp"
	"strings"
	"time"
	_ "time/tzdata" // a container or a Windows machine may have no zones

	"github.com/netresearch/go-cron"
)

// Times are the times of a schedule.
type Times struct {
	expression
	zone *time.Location
	// formerUntil is the time up to which the expression has its former meaning; see convert.go.
	formerUntil time.Time
}

// Parse reads a cron expression and the name of a time zone. It accepts all that any release stored.
func Parse(text, zone string) (*Times, error) {
	location, err := Zone(zone)
	if err != nil {
		return nil, err
	}
	e, err := parseExpression(text)
	if err != nil {
		return nil, err
	}
	return &Times{expression: e, zone: location}, nil
}

// ParseNew is Parse for a user's input. It also rejects likely mistakes.
func ParseNew(text, zone string) (*Times, error) {
	t, err := Parse(text, zone)
	if err != nil {
		return nil, err
	}
	if t.interval > maxInterval {
		return nil, invalid(text, errInterval)
	}
	if err := checkMistakes(text); err != nil {
		return nil, err
	}
	return t, nil
}

// Zone returns the time zone.
func (t *Times) Zone() *time.Location { return t.zone }

// Next returns the first time after another one. There always is one: Parse rejects an
// expression that never fires, and searchYears covers the longest gap of any other.
func (t *Times) Next(after time.Time) time.Time {
	if t.former != nil && after.Before(t.formerUntil) {
		next := t.next(t.former, after)
		if !next.IsZero() && !next.After(t.formerUntil) {
			return next
		}
		if t.formerUntil.Before(unconverted) {
			after = t.formerUntil
		}
	}
	return t.next(t.cron, after)
}

func (t *Times) next(s cron.Schedule, after time.Time) time.Time {
	next := s.Next(after.In(t.zone))
	for t.byHour && !next.IsZero() && isRepeated(next) {
		next = s.Next(next)
	}
	return next
}

// Following returns the next n times.
func (t *Times) Following(after time.Time, n int) (times []time.Time) {
	for range n {
		after = t.Next(after)
		times = append(times, after)
	}
	return times
}

// isRepeated reports whether the clocks of the zone have shown this time of day shortly before,
// because they were put back.
func isRepeated(at time.Time) bool {
	_, now := at.Zone()
	_, before := at.Add(-3 * time.Hour).Zone()
	if before <= now {
		return false
	}
	_, earlier := at.Add(-time.Duration(before-now) * time.Second).Zone()
	return earlier == before
}

var zoneWord = regexp.MustCompile(`[A-Za-z]+`)

// irregularWords are the words of zone names that do not just start with a capital.
var irregularWords = map[string]string{
	"us": "US", "utc": "UTC", "gmt": "GMT", "of": "of", "au": "au", "es": "es",
	"mcmurdo": "McMurdo", "dumontdurville": "DumontDUrville",
}

// Zone returns the time zone with a name, UTC for an empty one. It corrects the name's case.
func Zone(name string) (*time.Location, error) {
	capitalized := zoneWord.ReplaceAllStringFunc(strings.ToLower(name), func(word string) string {
		if irregular, ok := irregularWords[word]; ok {
			return irregular
		}
		return strings.ToUpper(word[:1]) + word[1:]
	})
	for _, spelling := range []string{name, capitalized, strings.ToUpper(name)} {
		// "Local" would be the zone of whichever node leads.
		if zone, err := time.LoadLocation(spelling); err == nil && spelling != "Local" {
			return zone, nil
		}
	}
	return nil, fmt.Errorf("unknown time zone %q; use a name such as Europe/Berlin", name)
}
