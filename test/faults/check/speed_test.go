package check

import (
	"cmp"
	"os"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/faults/history"
)

// TestSpeed prints how fast each checker is on a history of 64 clients and 1,000 keys, or on the file that
// CHECK_HISTORY names.
func TestSpeed(t *testing.T) {
	records := testkit.Value(history.Read(cmp.Or(os.Getenv("CHECK_HISTORY"), "testdata/crowded.history")))(t)
	b := open(records, Options{}.withDefaults())
	for _, c := range checkers {
		tally := newTally(c.name, records)
		began := time.Now()
		c.check(b, tally)
		if took := time.Since(began); took > 5*time.Millisecond {
			t.Logf("%-10s %8d records in %6.2f s: %.0f/s", c.name, len(records), took.Seconds(), float64(len(records))/took.Seconds())
		}
		for _, r := range tally.results() {
			if len(r.Violations)+r.Inconclusive > 0 {
				t.Errorf("%s: %+v %+v", c.name, r.Violations[:min(3, len(r.Violations))], r.Undecided[:min(3, len(r.Undecided))])
			}
		}
	}
}
