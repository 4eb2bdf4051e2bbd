package restored

import (
	"testing"
	"time"
)

// Promise R2: each restore of a backup is above what the previous one can have reached.
func TestRevisionsOfRepeatedRestores(t *testing.T) {
	made := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	backups := map[string]int64{
		"never restored":     12,
		"restored just then": made.Add(-time.Second).UnixMicro(),
		"ahead of the clock": made.Add(time.Minute).UnixMicro(),
	}
	for name, backup := range backups {
		for _, bump := range []int64{DefaultBump, 1 << 40} {
			for _, known := range []time.Time{made, {}} {
				if known.IsZero() && backup > made.UnixMicro() {
					continue // nothing tells how old it is
				}
				last, at := backup, made
				for _, later := range []time.Duration{time.Second, time.Second, time.Minute, 20 * time.Minute, 24 * 365 * 50 * time.Hour} {
					at = at.Add(later)
					got := Revision(backup, bump, known, at)
					if got < last+later.Microseconds() || got < backup+bump || got >= 1<<52 {
						t.Errorf("%s, bump %d, made %v: revision %d at %v, after %d", name, bump, known, got, at, last)
					}
					last = got
				}
			}
		}
	}
}

func TestClockBehindTheBackup(t *testing.T) {
	made := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	backup := made.Add(-time.Second).UnixMicro()
	if got := Revision(backup, DefaultBump, made, time.Unix(0, 0)); got < backup+DefaultBump {
		t.Errorf("revision %d after %d", got, backup)
	}
}
