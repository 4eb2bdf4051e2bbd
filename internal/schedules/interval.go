package schedules

import (
	"errors"
	"math"
	"regexp"
	"time"

	"github.com/netresearch/go-cron"
)

// maxInterval limits the interval of a new schedule.
const maxInterval = 10 * 366 * 24 * time.Hour

var errInterval = errors.New("the interval must be between 1s and 10 years, such as 90s, 1h30m, 1d or 2w")

// longUnits splits a duration into weeks, days and the rest, which Go can parse.
var longUnits = regexp.MustCompile(`(?s)^(?:([0-9.]+)w)?(?:([0-9.]+)d)?(.*)$`)

// parseInterval parses the duration of @every. An aligned interval counts from the Unix epoch.
func parseInterval(text string, aligned bool) (expression, error) {
	var total time.Duration
	for i, part := range longUnits.FindStringSubmatch(text)[1:] {
		if part == "" {
			continue
		}
		factor := [...]time.Duration{7 * 24, 24, 1}[i]
		if factor > 1 {
			part += "h"
		}
		d, err := time.ParseDuration(part)
		if err != nil || d < 0 || d > (math.MaxInt64-total)/factor {
			return expression{}, errInterval
		}
		total += d * factor
	}
	if total = total.Truncate(time.Millisecond); total < time.Second {
		return expression{}, errInterval
	}
	if aligned {
		return expression{cron: cron.AlignedSchedule{Interval: total}, interval: total}, nil
	}
	return expression{cron: every(total), interval: total}, nil
}

// every is an interval. Unlike the library's, it keeps fractions of a second.
type every time.Duration

// Next returns the time one interval later. Intervals of whole seconds fire at whole seconds.
func (e every) Next(after time.Time) time.Time {
	d := time.Duration(e)
	if d%time.Second == 0 {
		return after.Truncate(time.Second).Add(d)
	}
	return after.Truncate(time.Millisecond).Add(d)
}
