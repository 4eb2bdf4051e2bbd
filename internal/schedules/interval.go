package schedules

import (
	"errors"
	"time"

	"github.com/netresearch/go-cron"

	"github.com/conclavehq/conclave/internal/units"
)

// maxInterval limits the interval of a new schedule.
const maxInterval = 10 * 366 * 24 * time.Hour

var errInterval = errors.New("the interval must be between 1s and 10 years, such as 90s, 1h30m, 1d or 2w")

// parseInterval parses the duration of @every. An aligned interval counts from the Unix epoch.
func parseInterval(text string, aligned bool) (expression, error) {
	total, ok := units.Duration(text)
	if total = total.Truncate(time.Millisecond); !ok || total < time.Second {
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
