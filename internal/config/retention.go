package config

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/text/units"
)

// Retention is how much history is kept. The zero value keeps all.
type Retention struct {
	// For is how long a revision is kept.
	For time.Duration
	// Revisions is how many are kept.
	Revisions int64
}

// readRetention reads --auto-compaction-retention, whose meaning depends on the mode. The
// note is for values that do something else than they seem to.
func readRetention(mode, value string) (r Retention, note string, err error) {
	number, notNumber := strconv.ParseInt(value, 10, 64)
	period, isPeriod := units.Duration(value)
	switch {
	case value == "" || notNumber == nil && number == 0 || isPeriod && period == 0:
		return r, "", nil
	case strings.HasPrefix(value, "-") || notNumber != nil && !isPeriod:
		return r, "", fmt.Errorf("--auto-compaction-retention %q: must be a duration such as 1h or, with --auto-compaction-mode revision, a number of revisions", value)
	case mode == "revision" && notNumber == nil:
		return Retention{Revisions: number}, "", nil
	case mode == "revision": // etcd counts its nanoseconds
		return r, fmt.Sprintf("--auto-compaction-retention %s is not a number of revisions; history is not compacted", value), nil
	case notNumber == nil:
		if number > 24*365*100 {
			return r, "", fmt.Errorf("--auto-compaction-retention %s: a number means hours; for revisions, add --auto-compaction-mode revision", value)
		}
		if number >= 100 {
			note = fmt.Sprintf("--auto-compaction-retention %d keeps %d hours of history; for revisions, add --auto-compaction-mode revision", number, number)
		}
		return Retention{For: time.Duration(number) * time.Hour}, note, nil
	}
	return Retention{For: period}, "", nil
}

// Retention returns how much history the settings keep.
func (s *Server) Retention() Retention {
	r, _, _ := readRetention(s.AutoCompactionMode, s.AutoCompactionRetention)
	return r
}
