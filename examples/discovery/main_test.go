package main

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/rig/profile"
)

// The client finds the service, and the service leaves in order.
func TestRunAlone(t *testing.T) {
	profile.Run(t, []profile.Task{profile.Register, profile.ReadServices}, testRun)
}

func testRun(t *testing.T, endpoints string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out bytes.Buffer
	if err := run(ctx, []string{"-endpoints", endpoints, "-requests", "3", "-every", "10ms"}, &out); err != nil || ctx.Err() != nil {
		t.Fatal(err, ctx.Err())
	}
	if answers := strings.Count(out.String(), "client: hello from greeter\n"); answers != 3 || !strings.HasSuffix(out.String(), "greeter is draining\n") {
		t.Errorf("%d answers, want 3, and then that the service drains:\n%s", answers, out.String())
	}
}

func TestUnknownRole(t *testing.T) {
	err := run(t.Context(), []string{"-role", "server"}, io.Discard)
	if err == nil || !strings.Contains(err.Error(), `not "server"`) {
		t.Errorf("got %v, want a sentence about -role", err)
	}
}
