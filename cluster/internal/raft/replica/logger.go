package replica

import (
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	dblogger "github.com/lni/dragonboat/v4/logger"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	_ "github.com/conclavehq/conclave/cluster/internal/raft/enginesettings" // before Dragonboat
	"github.com/conclavehq/conclave/cluster/internal/raft/logfile"
	"github.com/conclavehq/conclave/internal/callstack"
	"github.com/conclavehq/conclave/internal/fileutil"
)

// Dragonboat has one logger factory per process, and it can only be set once. So the
// factory stays and its logger is replaced: the node started last gets the lines.
var (
	engineLog     atomic.Pointer[zerolog.Logger]
	engineErrors  atomic.Pointer[zerolog.Logger] // rate-limited: a peer that is down causes many
	engineFactory sync.Once
	engineFault   atomic.Pointer[string]
	engineWrite   atomic.Pointer[error] // the last failed write to the log
)

// SetEngineLog sets the logger of all Dragonboat instances in this process.
func SetEngineLog(log zerolog.Logger) {
	engineLog.Store(&log)
	quiet := log.Sample(&zerolog.BurstSampler{Burst: 5, Period: 10 * time.Second})
	engineErrors.Store(&quiet)
	engineFactory.Do(func() {
		dblogger.SetLoggerFactory(func(name string) dblogger.ILogger { return engineLogger(name) })
		logfile.OnFailure(writeFailed)
		logfile.OnSlow(slowAfter, logSlowDisk)
	})
}

// writeFailed ends the process after a failed write to the log (promise S3).
func writeFailed(err error) {
	engineWrite.Store(&err)
	engineLogger("logdb").Panicf("%v", err)
}

// slowAfter is how long an operation on the log's files may take before it is logged.
const slowAfter = 5 * time.Second

// logSlowDisk logs that an operation on the log's files takes long, like the stores of the
// states do for theirs.
func logSlowDisk(operation, file string, took time.Duration) {
	engineLog.Load().Warn().Msgf("slow disk: disk slowness detected: %s on file %s has been ongoing for %0.1fs",
		operation, file, took.Seconds())
}

// whyUnopened returns why the Raft log in a directory does not open if the engine
// panicked instead of returning an error: either a write failed, or the files are
// damaged, as fault describes.
func whyUnopened(dir datadir.Dir, fault string) error {
	if failed := engineWrite.Load(); failed != nil {
		return fmt.Errorf("the Raft log in %s cannot be written: %w", dir, *failed)
	}
	if fileutil.Environmental(errors.New(fault)) {
		return fmt.Errorf("cannot open the Raft log in %s: %s", dir, fault)
	}
	return datadir.LogDamage(fmt.Errorf("the Raft log in %s is damaged: %s", dir, fault))
}

// fault returns the engine's last panic message.
func fault() string {
	if said := engineFault.Load(); said != nil {
		return *said
	}
	return "one of its files is corrupt"
}

// engineLogger is the logger of one of Dragonboat's packages. It lowers the levels by
// one or two steps, to what the messages mean to an operator.
type engineLogger string

var _ dblogger.ILogger = engineLogger("")

// SetLevel does nothing: the node's logger sets the level.
func (engineLogger) SetLevel(dblogger.LogLevel) {}

// Debugf drops messages that only help Dragonboat's authors.
func (engineLogger) Debugf(string, ...any) {}

// Infof logs normal operation at trace level.
func (l engineLogger) Infof(format string, args ...any) {
	engineLog.Load().Trace().Str("engine", string(l)).Msgf(format, args...)
}

// Warningf logs what happens at every election at debug level.
func (l engineLogger) Warningf(format string, args ...any) {
	engineLog.Load().Debug().Str("engine", string(l)).Msgf(format, args...)
}

// Errorf logs errors that the engine recovers from as warnings.
func (l engineLogger) Errorf(format string, args ...any) {
	engineErrors.Load().Warn().Str("engine", string(l)).Msgf(format, args...)
}

// Panicf must not return: the engine would continue and damage its data. While the Raft
// log is being opened, catchPanic recovers the panic and returns it as an error. Later
// the process ends with a sentence instead of all its stacks (promise S3), or panics if
// the node has no log to write the sentence to.
func (l engineLogger) Panicf(format string, args ...any) {
	said, _, _ := strings.Cut(fmt.Sprintf(format, args...), "\n") // without the engine's own stack
	engineFault.Store(&said)
	log := engineLog.Load()
	if log.GetLevel() == zerolog.Disabled || opensRaft() {
		log.Error().Str("engine", string(l)).Msg(said)
		panic(said)
	}
	if failed := engineWrite.Load(); failed != nil {
		log.Fatal().Str("engine", string(l)).Msgf("the Raft log cannot be written: %v; exiting", *failed)
	}
	log.Fatal().Str("engine", string(l)).Msg(exitMessage(said))
}

// exitMessage explains a panic of the engine, which also panics at any error of a state machine.
func exitMessage(said string) string {
	if _, cause, ok := strings.Cut(said, "statemachine: "); ok {
		return "the state on disk cannot be updated: " + cause + "; exiting"
	}
	return "the Raft log on disk is unreliable: " + said + "; exiting, and the next start checks it"
}

// opensRaft reports whether this goroutine is in catchPanic, which recovers panics.
func opensRaft() bool { return callstack.Has("/replica.catchPanic") }

// A package that Dragonboat imports reconfigures the standard logger in its init, which
// would change the log.Printf output of a program that embeds a node. This runs after
// that init and before the program's own code.
func init() {
	log.SetFlags(log.LstdFlags)
	log.SetOutput(os.Stderr)
}
