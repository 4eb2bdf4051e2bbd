package node

import (
	"io"
	stdlog "log"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/callstack"
)

// StandardLog is an output for Go's standard logger, which the store of the Raft log
// uses. It writes to the node's log. If the store is about to panic, because a write or
// an fsync failed, it ends the process with that message instead of all stacks (promise
// S3).
func StandardLog(log zerolog.Logger) io.Writer { return standardLog{log} }

type standardLog struct{ log zerolog.Logger }

func (s standardLog) Write(line []byte) (int, error) {
	text, _, _ := strings.Cut(strings.TrimSpace(string(line)), "\n")
	if panicFollows() {
		s.log.Fatal().Msgf("the Raft log is unreliable: %s; exiting", text)
	}
	s.log.Warn().Msg(text)
	return len(line), nil
}

// panicFollows reports whether the store of the Raft log is about to panic.
func panicFollows() bool { return callstack.Has("/kv/pebble.pebbleLogger.Fatalf") }

// throttled returns a log for events that may happen many times a second.
func throttled(log zerolog.Logger) zerolog.Logger {
	return log.Sample(&zerolog.BurstSampler{Burst: 1, Period: 10 * time.Second})
}

// httpLog returns the error log of an HTTP server.
func httpLog(log zerolog.Logger) *stdlog.Logger { return stdlog.New(httpLines{log}, "", 0) }

type httpLines struct{ log zerolog.Logger }

// Write logs one line.
func (h httpLines) Write(line []byte) (int, error) {
	h.log.Warn().Msg(strings.TrimSpace(string(line)))
	return len(line), nil
}
