package runner

import (
	"os"
	"os/signal"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ownerWait is how long the reaper waits for the owner of a child that has exited to reap it.
const ownerWait = 10 * time.Millisecond

// ReapOrphans reaps the processes that this program adopts, until it exits. It adopts those of its
// commands and, as process 1 of a container, all others. The program must start its own children only
// through this package, because their exit codes would be lost otherwise.
func ReapOrphans() {
	exited := make(chan os.Signal, 1)
	signal.Notify(exited, syscall.SIGCHLD)
	go func() {
		for ; ; <-exited {
			for !reap() {
				time.Sleep(ownerWait)
			}
		}
	}()
}

// reap removes the zombies among this program's children. It returns false if it stopped at one that
// has an owner. It does not use /proc, which may be missing or belong to another PID namespace.
func reap() (all bool) {
	children.Lock()
	defer children.Unlock()
	return reapLocked()
}

// reapLocked is reap for a caller that has locked children.
func reapLocked() (all bool) {
	for {
		id := nextZombie()
		if _, owned := children.kinds[id]; owned || id == 0 {
			return !owned
		}
		_, _ = syscall.Wait4(id, nil, syscall.WNOHANG, nil) // it has exited, and nobody else waits for it
	}
}

// nextZombie returns a child that has exited, without reaping it, or 0 if there is none.
func nextZombie() int {
	id, _ := peekChildren()
	return id
}

// hasChildren reports whether this program has any child. Without one, it has no descendants either.
func hasChildren() bool {
	_, err := peekChildren()
	return err != syscall.ECHILD
}

func peekChildren() (zombie int, err error) {
	var info struct { // siginfo_t, whose fields for SIGCHLD unix.Siginfo does not have
		_   [3]int32
		_   [0]uintptr // the union is aligned like a pointer
		pid int32
		_   [128]byte
	}
	err = unix.Waitid(unix.P_ALL, 0, (*unix.Siginfo)(unsafe.Pointer(&info)), unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return int(info.pid), err
}
