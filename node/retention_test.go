package node

import (
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/config"
)

// A revision is removed once it is older than the retention and not before, however often the node restarts.
func TestRetentionByTime(t *testing.T) {
	for _, keep := range []time.Duration{5 * time.Minute, time.Hour, 72 * time.Hour} {
		for name, c := range map[string]struct {
			timed, restarts bool
			longest         time.Duration
		}{
			"running":         {timed: true, longest: keep + min(keep, time.Hour)},
			"restarting":      {timed: true, restarts: true, longest: keep + min(keep, time.Hour)},
			"no stored times": {longest: 2 * keep},
		} {
			r, start := newRetention(config.Retention{For: keep}), time.Unix(1_700_000_123, 0)
			written := func(at time.Time) int64 { return max(int64(at.Sub(start)/time.Second), 0) } // one a second
			var seen moment
			var compacted, compactions int64
			for now := start; now.Before(start.Add(5 * keep)); now = now.Add(r.every) {
				var stored, to int64
				if c.timed {
					stored = written(r.cutoff(now))
				}
				if c.restarts {
					seen = moment{}
				}
				if to, seen = r.due(stored, seen, moment{written(now), now}); to > compacted {
					compacted, compactions = to, compactions+1
				}
				if kept := time.Duration(written(now)-compacted) * time.Second; compacted > 0 && kept < keep || kept > c.longest {
					t.Fatalf("%v, %s: the history covers %v", keep, name, kept)
				}
			}
			if most := int64(5*keep/min(keep, time.Hour)) + 5; compactions > most {
				t.Errorf("%v, %s: %d compactions, want at most %d", keep, name, compactions, most)
			}
		}
	}
}

func TestRetentionByNumber(t *testing.T) {
	r := newRetention(config.Retention{Revisions: 100})
	for revision, want := range map[int64]int64{1: 0, 100: 0, 101: 1, 5000: 4900} {
		if got, _ := r.due(revision, moment{}, moment{revision, time.Now()}); max(got, 0) != want {
			t.Errorf("at revision %d: up to %d, want %d", revision, got, want)
		}
	}
	if r := newRetention(config.Retention{}); r.every != 0 {
		t.Error("history is removed that is to be kept")
	}
}
