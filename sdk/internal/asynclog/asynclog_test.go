package asynclog

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type blockedWriter struct {
	open chan struct{}
	text strings.Builder
}

func (w *blockedWriter) Write(p []byte) (int, error) {
	<-w.open
	return w.text.Write(p)
}

func TestBlockedLoggerKeepsOrderAndCountsDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		w := &blockedWriter{open: make(chan struct{})}
		log := q.Logger(slog.New(slog.NewTextHandler(w, nil))).With("session", 7)
		log.Info("record", "n", 0)
		q.Flush(time.Second) // times out
		for n := 1; n <= maxPending+5; n++ {
			log.Info("record", "n", n)
		}
		close(w.open)
		q.Flush(time.Second)
		lines := strings.Split(strings.TrimSpace(w.text.String()), "\n")
		for n, line := range lines {
			if !strings.Contains(line+" ", fmt.Sprintf("session=7 n=%d ", n)) {
				t.Fatalf("line %d is %q", n, line)
			}
		}
		if last := lines[len(lines)-1]; len(lines) != maxPending+1 || !strings.HasSuffix(last, "dropped_records=5") {
			t.Errorf("%d lines, the last is %q", len(lines), last)
		}
	})
}

func TestDebugRecordsLeaveSpaceForWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q Queue
		w := &blockedWriter{open: make(chan struct{})}
		log := q.Logger(slog.New(slog.NewTextHandler(w, nil)))
		log.Warn("first")
		q.Flush(time.Second) // times out
		for range 2 * maxPending {
			log.Debug("unwanted")
		}
		log.Warn("second")
		close(w.open)
		q.Flush(time.Second)
		if text := w.text.String(); strings.Count(text, "\n") != 2 || !strings.HasSuffix(text, "msg=second\n") {
			t.Errorf("logged:\n%s", text)
		}
	})
}
