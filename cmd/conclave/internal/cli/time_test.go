package cli

import (
	"testing"
	"time"
)

func TestParsePastTime(t *testing.T) {
	now := time.Date(2026, 3, 1, 14, 15, 0, 0, time.FixedZone("CET", 3600))
	for _, given := range []string{
		"10m", "-10m", "10m ago", "14:05", "14:05:00.000", "2026-03-01 14:05", "2026-03-01T13:05:00Z",
		"2026-03-01 15:05:00+02:00", "2026-03-01 14:05:00 CET", "2026-03-01 13:05:00 UTC",
	} {
		if at, err := ParsePastTime("--to", given, now); err != nil || now.Sub(at) != 10*time.Minute {
			t.Errorf("%q: %v, %v", given, at, err)
		}
	}
	for _, given := range []string{"", "41", "yesterday", "14:16", "2026-03-01 05:05:00 PST", "0001-01-01T00:00:00Z"} {
		if at, err := ParsePastTime("--to", given, now); err == nil {
			t.Errorf("%q is %v", given, at)
		}
	}
}
