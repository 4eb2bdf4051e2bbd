package schedules

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/netresearch/go-cron"

	"github.com/conclavehq/conclave/internal/text/units"
)

// searchYears covers the longest gap between two times: 40 years, for February 29 on a given
// day of the week.
const searchYears = 41

var parser = cron.MustNewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Extended | cron.LenientSteps).
	WithMaxSearchYears(searchYears)

// expression is a parsed cron expression, without a time zone.
type expression struct {
	cron cron.Schedule
	// former requires both day fields to match, as releases before command format 7 did. It is nil
	// unless crontab(5) takes either of them.
	former *cron.SpecSchedule
	// interval is set for @every.
	interval time.Duration
	// byHour: it runs at certain hours, and so once when a clock shows an hour twice.
	byHour bool
}

var descriptors = map[string]string{
	"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
	"@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
}

// The positions of the fields.
const (
	minute = iota
	hour
	dayOfMonth
	month
	dayOfWeek
)

// fields describes the fields for error messages.
var fields = [...]struct {
	name, values string
	size         int
}{
	minute:     {"minute", "0-59", 60},
	hour:       {"hour", "0-23", 24},
	dayOfMonth: {"day of month", "1-31, L (the last day) or 15W (the nearest weekday)", 31},
	month:      {"month", "1-12 or jan-dec", 12},
	dayOfWeek:  {"day of week", "0-7, sun-sat, 5#3 (the third Friday) or 5L (the last Friday)", 7},
}

func invalid(text string, err error) error {
	return fmt.Errorf("invalid cron expression %q: %w", text, err)
}

func parseExpression(text string) (e expression, err error) {
	words := strings.Fields(strings.ToLower(text))
	switch {
	case strings.Contains(text, "TZ="):
		err = errors.New("the time zone is not part of the expression; set it with --tz or time_zone")
	case len(words) == 0 || !strings.HasPrefix(words[0], "@"):
		e, err = parseFields(words)
	case slices.Contains([]string{"@every", "@every_start", "@every_aligned"}, words[0]):
		e, err = parseInterval(strings.Join(words[1:], " "), words[0] == "@every_aligned")
	case len(words) == 1 && descriptors[words[0]] != "":
		e, err = parseFields(strings.Fields(descriptors[words[0]]))
	default:
		err = errors.New("use five fields, @hourly, @daily, @weekly, @monthly, @yearly or @every DURATION")
	}
	if err != nil {
		return e, invalid(text, err)
	}
	return e, nil
}

// lastWeekday matches 5L, which the library spells 5#L.
var lastWeekday = regexp.MustCompile(`\b([0-7]|[a-z]{3})l\b`)

func parseFields(words []string) (expression, error) {
	if len(words) != len(fields) {
		return expression{}, fmt.Errorf("expected 5 fields (minute, hour, day of month, month, day of week), found %d; for seconds, use @every", len(words))
	}
	spec, ok := parseSpec(words)
	if !ok {
		return expression{}, fieldError(words)
	}
	e := expression{cron: spec, byHour: !slices.Contains([]string{"*", "?", "*/1"}, words[hour])}
	if !isStarred(words[dayOfMonth]) && !isStarred(words[dayOfWeek]) {
		// The library flags a star anywhere in a list, above the bits of the days. In crontab,
		// only the first character counts.
		const days = 1<<32 - 1
		either := *spec
		either.DowOrDom, either.Dom, either.Dow = true, spec.Dom&days, spec.Dow&days
		e.cron, e.former = &either, spec
	}
	if e.cron.Next(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)).IsZero() {
		return expression{}, errors.New("it never fires, because no date matches its days and months")
	}
	return e, nil
}

func isStarred(field string) bool { return field[0] == '*' || field[0] == '?' }

// parseSpec parses five fields. The library's errors are dropped because they refer to its options.
func parseSpec(words []string) (*cron.SpecSchedule, bool) {
	if slices.ContainsFunc(words, func(field string) bool { return strings.Trim(field, ",") == "" }) {
		return nil, false
	}
	parsed, err := parser.Parse(strings.Join(words[:dayOfWeek], " ") + " " + lastWeekday.ReplaceAllString(words[dayOfWeek], "$1#l"))
	spec, ok := parsed.(*cron.SpecSchedule)
	return spec, ok && err == nil
}

// fieldError describes the first invalid field.
func fieldError(words []string) error {
	i := 0
	for ; i < dayOfWeek; i++ {
		alone := []string{"*", "*", "*", "*", "*"}
		alone[i] = words[i]
		if _, ok := parseSpec(alone); !ok {
			break
		}
	}
	return invalidField(i, words[i])
}

func invalidField(i int, field string) error {
	return fmt.Errorf("%q is not a valid %s; use %s, or a list (1,5), range (1-5) or step (*/5)", field, fields[i].name, fields[i].values)
}

// checkMistakes rejects valid expressions that would not do what their author meant.
func checkMistakes(text string) error {
	words := strings.Fields(text)
	if len(words) != len(fields) || strings.HasPrefix(words[0], "@") {
		return nil
	}
	for i, field := range words {
		if strings.Contains(field, "*-") || strings.Contains(field, "?-") { // the library reads *-5 as *
			return invalid(text, invalidField(i, field))
		}
		_, step, _ := strings.Cut(field, "/")
		if n, err := strconv.Atoi(step); err == nil && n > fields[i].size && !strings.Contains(field, ",") {
			return invalid(text, fmt.Errorf("a step restarts with each cycle, so %q selects only one %s; for an interval, use @every, such as @every 90m or @every 45d",
				field, fields[i].name))
		}
	}
	return nil
}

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
