package main

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/profile"
)

// Each time has its report, written once.
func TestRunAlone(t *testing.T) {
	profile.Run(t, []profile.Task{profile.Schedule, profile.Work, profile.WriteKeys}, testRun)
}

func testRun(t *testing.T, endpoints string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out bytes.Buffer
	if err := run(ctx, []string{"-endpoints", endpoints, "-runs", "2"}, &out); err != nil || ctx.Err() != nil {
		t.Fatal(err, ctx.Err())
	}
	var written []time.Time
	for line := range strings.Lines(out.String()) {
		if _, due, found := strings.Cut(line, " wrote the report of "); found {
			at, err := time.Parse(time.RFC3339, strings.TrimSpace(due))
			if err != nil {
				t.Error(err)
			}
			written = append(written, at)
		}
	}
	if len(written) != 2 || written[1].Sub(written[0]) != time.Second {
		t.Errorf("reports of %v, want two that follow each other:\n%s", written, out.String())
	}
}
