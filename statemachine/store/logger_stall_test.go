package store

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/rs/zerolog"
)

func TestRepeatedStallsAreLoggedOnce(t *testing.T) {
	var out strings.Builder
	events := (&logger{log: zerolog.New(&out)}).listener()
	for range 3 {
		events.WriteStallBegin(pebble.WriteStallBeginInfo{Reason: "test"})
		events.WriteStallEnd()
	}
	if lines := out.String(); strings.Count(lines, "are stalled") != 1 || strings.Count(lines, "resume") != 1 {
		t.Errorf("the log has:\n%s", lines)
	}
}
