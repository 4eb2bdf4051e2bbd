//go:build linux

package rig

import (
	"fmt"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/test/faults/disk"
	"github.com/conclavehq/conclave/test/faults/rig/link"
)

// Backend provides the machines of one cluster: real ones, or those of test/sim. They are named as the
// nodes are.
type Backend interface {
	// Connect creates the machines and their network. It is called first.
	Connect(nodes []string, seed uint64) (Network, error)
	// NewDisk gives a machine a disk, which may keep files in dir.
	NewDisk(node, dir string, bytes int64) (Disk, error)
	// Start starts a process on a machine, and takes ownership of the file for its output.
	Start(node string, args, env []string, output *os.File) (Process, error)
}

// Network connects the nodes and the clients. [link.Network] documents the methods.
type Network interface {
	Address(name string) netip.Addr
	Set(from, to string, rule link.Rule) error
	SetAll(rules map[link.Way]link.Rule) error
	SetDistance(delay time.Duration) error
	Clear() error
	Reset(from, to string) error
	Close() error
}

// Disk has the data of one node. [disk.Disk] documents the methods.
type Disk interface {
	Path() string
	PowerLoss(pids ...int) error
	Remount() error
	Fill() error
	Free() error
	Throttle(writeIOPS int) error
	Inject(pid int, in disk.Injection) (Injector, error)
	Close() error
}

// SimulatedDisk can lose power at an exact point.
type SimulatedDisk interface {
	Disk
	// PowerLossAt cuts the power before the node's nth next change of the disk, unless it is canceled. It
	// reports that call first.
	PowerLossAt(n int, report func(call string)) (cancel func())
	// FailSyncs makes fsync and fdatasync return EIO for the paths that fail selects, until it is canceled.
	FailSyncs(fail func(path string) bool) (cancel func())
	// Crowd leaves less free space than a node requires by default, until Free.
	Crowd()
}

// Injector makes system calls of a process fail.
type Injector interface {
	// Hits returns how many calls have failed.
	Hits() int
	Stop() error
}

// Process is a running node.
type Process interface {
	PID() int
	// Signal does nothing if the process has ended.
	Signal(syscall.Signal)
	// Freeze is SIGSTOP, and returns when all threads have stopped.
	Freeze() error
	// WallClock returns a function that makes the wall clock of the process jump.
	WallClock() (jump func(by time.Duration) error, err error)
	// Wait may be called once.
	Wait() syscall.WaitStatus
}

// describe formats an exit status as package os does.
func describe(status syscall.WaitStatus) string {
	if status.Signaled() {
		return "signal: " + status.Signal().String()
	}
	return fmt.Sprint("exit status ", status.ExitStatus())
}
