//go:build linux && amd64

package backend

import (
	"io"
	"log"
	"os"
	"reflect"
	"sync"
	"unsafe"

	"github.com/conclavehq/conclave/test/sim/world"
)

// lockTable is Pebble's record of the files that a process has locked.
type lockTable struct {
	mu    sync.Mutex
	files unsafe.Pointer
}

// These package variables describe one process, so simulated nodes must not share them.
var (
	//go:linkname finalizeLock github.com/lni/dragonboat/v4/internal/server.finalizeLock
	finalizeLock sync.Mutex
	//go:linkname locksV1 github.com/cockroachdb/pebble/vfs.lockedFiles
	locksV1 lockTable
	//go:linkname locksV2 github.com/cockroachdb/pebble/v2/vfs.lockedFiles
	locksV2 lockTable
	//go:linkname engineLog github.com/conclavehq/conclave/cluster/internal/raft/replica.engineLog
	engineLog unsafe.Pointer
	//go:linkname engineErrors github.com/conclavehq/conclave/cluster/internal/raft/replica.engineErrors
	engineErrors unsafe.Pointer
	//go:linkname engineFault github.com/conclavehq/conclave/cluster/internal/raft/replica.engineFault
	engineFault unsafe.Pointer
	//go:linkname engineWrite github.com/conclavehq/conclave/cluster/internal/raft/replica.engineWrite
	engineWrite unsafe.Pointer
	//go:linkname onDone github.com/conclavehq/conclave/cluster/internal/raft/logfile.onDone
	onDone unsafe.Pointer
)

// standardLog is the output of Go's standard logger in the caller's process, or nil for standard error.
var standardLog *io.Writer

type standardLogWriter struct{}

func (standardLogWriter) Write(line []byte) (int, error) {
	if standardLog == nil {
		return os.Stderr.Write(line)
	}
	return (*standardLog).Write(line)
}

var separated sync.Once

func separateProcesses() {
	log.SetFlags(0)
	log.SetOutput(standardLogWriter{})
	world.LocalPointer((*unsafe.Pointer)(unsafe.Pointer(&standardLog)))
	// A node exits under this mutex when Pebble logs a fatal error.
	world.LocalMutex((*sync.Mutex)(reflect.ValueOf(log.Default()).Elem().FieldByName("outMu").Addr().UnsafePointer()))
	for _, m := range []*sync.Mutex{&finalizeLock, &locksV1.mu, &locksV2.mu} {
		world.LocalMutex(m)
	}
	for _, p := range []*unsafe.Pointer{&locksV1.files, &locksV2.files, &engineLog, &engineErrors, &engineFault, &engineWrite, &onDone} {
		world.LocalPointer(p)
	}
}
