package main

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"
)

// Who types a value, or waits for a pipe, can stop with Ctrl-C.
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
		if code != exitFailed || stderr.String() != want {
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

func TestParseGuards(t *testing.T) {
	for _, good := range []string{"mutex:a:1", "mutex:a:b:c:17", "election:e:5", "claim:q:3:9", "claim:q:with:colons:3:9"} {
		if _, err := parseGuard(good); err != nil {
			t.Errorf("%q: %v", good, err)
		}
	}
	for _, bad := range []string{"", "mutex", "mutex:a", "mutex::1", "mutex:a:", "mutex:a:x", "mutex:a:0", "mutex:a:-1", "claim:q:9", "claim:q:x:9", "planet:a:1"} {
		if _, err := parseGuard(bad); err == nil || !strings.HasPrefix(err.Error(), "--guard ") {
			t.Errorf("%q: got %v; want an error that names the flag", bad, err)
		}
	}
}

func TestSizes(t *testing.T) {
	for bytes, want := range map[int64]string{0: "0 B", 999: "999 B", 1000: "1 kB", 13984: "14 kB", 2_500_000: "2.5 MB", 1 << 40: "1.1 TB"} {
		if got := size(bytes); got != want {
			t.Errorf("size(%d) = %q; want %q", bytes, got, want)
		}
	}
}
