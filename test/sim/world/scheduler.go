//go:build linux && amd64

package world

import (
	"context"
	"net"
	"sync"
	"syscall"
	"unsafe"
)

// scheduler is what the overlay adds to Go's runtime. Processes are numbered from 0, and times are in
// nanoseconds.
type scheduler interface {
	// Run runs main as process 0. It calls idle whenever all goroutines are blocked.
	Run(seed uint64, preemptEvery uint32, idle, main func())
	// NewProcess adds a process whose clocks have a rate error, in parts per million.
	NewProcess(ppm int64) int
	// Self returns the caller's process.
	Self() int
	// Enter moves the caller to a process, to start a goroutine or a timer there.
	Enter(id int) (previous int)
	// Stop stops a process before any more time passes. A killed one cannot be resumed.
	Stop(id int, kill bool)
	Resume(id int)
	MoveWallClock(id int, by int64)
	// Lag sets back the monotonic clock of a stopped process, and postpones its timers.
	Lag(id int, by int64)
	// Now returns true time, and SinceBoot the caller's clock without its lag.
	Now() int64
	SinceBoot() int64
	// TrueSpan converts a duration on the caller's clock to true time.
	TrueSpan(d int64) int64
	// Trace returns the number of goroutine switches, and their hash.
	Trace() (steps, hash uint64)
	LocalPointer(at unsafe.Pointer)
	LocalMutex(at unsafe.Pointer)
	PrintStacks()
}

// hooks are what the overlay calls instead of Linux.
type hooks struct {
	Dial       func(ctx context.Context, network, address string) (net.Conn, error)
	Listen     func(network, address string) (net.Listener, error)
	SystemCall func(number uintptr, args [6]uintptr, pointers [4]unsafe.Pointer) (uintptr, syscall.Errno, bool)
	Exit       func(code int)
	Locking    func(site uint64)
}

// These are nil without the overlay. Only hooks.go needs it to compile, so the linters see all other files.
var (
	sched   scheduler
	install func(hooks)
)

// Available reports whether this program was built with the overlay.
func Available() bool { return sched != nil }

// LocalMutex gives each process its own instance of a package-level mutex. A run fails if time would pass
// while a process waits for a mutex of another one.
func LocalMutex(m *sync.Mutex) { sched.LocalMutex(unsafe.Pointer(m)) }

// LocalPointer gives each process its own instance of a package-level pointer or map, initially nil.
func LocalPointer(variable *unsafe.Pointer) { sched.LocalPointer(unsafe.Pointer(variable)) }
