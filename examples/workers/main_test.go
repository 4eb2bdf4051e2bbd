package main

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/profile"
)

// Each mail is sent once.
func TestRunAlone(t *testing.T) {
	profile.Run(t, []profile.Task{profile.Work, profile.WriteKeys}, testRun)
}

func testRun(t *testing.T, endpoints string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out bytes.Buffer
	if err := run(ctx, []string{"-endpoints", endpoints, "-mails", "30"}, &out); err != nil || ctx.Err() != nil {
		t.Fatal(err, ctx.Err())
	}
	sent := map[string]int{}
	for line := range strings.Lines(out.String()) {
		if _, to, found := strings.Cut(line, " sent a mail to "); found {
			sent[to]++
		}
	}
	if len(sent) != 30 {
		t.Errorf("sent %d of 30 mails:\n%s", len(sent), out.String())
	}
	for to, times := range sent {
		if times != 1 {
			t.Errorf("%d mails to %s", times, to)
		}
	}
}
