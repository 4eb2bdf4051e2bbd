package main

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
)

// Ctrl-C interrupts a command that is reading standard input.
func TestInterruptedInput(t *testing.T) {
	for _, command := range []string{"put k", "queue put q", "queue put q --file -", "txn", "user add ann", "schedule create s --cron @daily --queue q"} {
		ctx, interrupt := context.WithCancel(t.Context())
		in, _ := io.Pipe()
		end := time.AfterFunc(patience, func() { _ = in.Close() })
		var stderr strings.Builder
		code := run(ctx, strings.Fields(command), io.MultiReader(readerFunc(interrupt), in), io.Discard, &stderr)
		want := "conclave: interrupted\n"
		if strings.Contains(command, "--file") {
			want = "conclave: interrupted; no jobs were added\n"
		}
		if code != cli.ExitFailed || stderr.String() != want {
			t.Errorf("%s: %d, %s", command, code, &stderr)
		}
		end.Stop()
	}
}

// readerFunc is an empty input that calls a function when it is read.
type readerFunc func()

func (f readerFunc) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}
