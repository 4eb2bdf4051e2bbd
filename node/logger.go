package node

import (
	"fmt"
	"io"
	"os"
	"path"
	"runtime"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/config"
)

// NewLogger makes the node's logger: JSON lines, or text for a terminal. The settings may
// have other outputs than standard.
func NewLogger(settings config.Server, standard io.Writer) (zerolog.Logger, error) {
	all, err := outputs(&settings, standard)
	if err != nil {
		return zerolog.Nop(), err
	}
	zerolog.TimeFieldFormat = time.RFC3339Nano
	console := settings.LogFormat == "console" || settings.LogFormat == "auto" && len(all) == 1 && isTerminal(all[0])
	var logger zerolog.Logger
	for i, to := range all {
		all[i] = &logQueue{out: to, report: func(lines int) {
			logger.Warn().Int("lines", lines).Msg("lines of the log were dropped, because an output did not accept them")
		}}
	}
	out := io.MultiWriter(all...)
	if console {
		out = zerolog.ConsoleWriter{Out: out, TimeFormat: "15:04:05.000"}
	}
	level, err := zerolog.ParseLevel(settings.LogLevel)
	if err != nil {
		level = zerolog.InfoLevel
	}
	logger = zerolog.New(out).Level(level).With().Timestamp().Str("node", settings.Name).Logger()
	if settings.AsEtcd && !console {
		logger = logger.Hook(etcdFields{})
	}
	return logger, nil
}

// FirstFatal returns a hook with which a process reports only its first fatal error. Goroutines that fail
// together, as on a full disk, wait for the exit.
func FirstFatal() zerolog.Hook {
	var exiting sync.Mutex
	return zerolog.HookFunc(func(_ *zerolog.Event, level zerolog.Level, _ string) {
		if level == zerolog.FatalLevel {
			exiting.Lock()
		}
	})
}

// etcdFields adds the fields that parsers of etcd's log read.
type etcdFields struct{}

const (
	etcdTime = "2006-01-02T15:04:05.000000Z0700"
	// hookDepth is the number of frames between a hook and the code that logs.
	hookDepth = 3
)

// Run implements zerolog.Hook.
func (etcdFields) Run(e *zerolog.Event, _ zerolog.Level, message string) {
	e.Str("ts", time.Now().Format(etcdTime))
	if _, file, line, ok := runtime.Caller(hookDepth); ok {
		e.Str("caller", fmt.Sprintf("%s/%s:%d", path.Base(path.Dir(file)), path.Base(file), line))
	}
	e.Str("msg", message)
}

func isTerminal(out io.Writer) bool {
	file, ok := out.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
