//go:build unix

package runner

import (
	"context"
	"fmt"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/conclavehq/conclave/internal/pause"
)

// leaveDaemons exempts the processes that have left the session of a command that has exited, such as gpg-agent.
// Without a keeper, init has adopted them.
func (t *processTree) leaveDaemons() {
	if t.keeper == nil {
		return
	}
	_, _ = t.keeper.socket.WriteString("\n") // the keeper may have ended
	select {
	case <-t.keeper.ended:
	case <-time.After(signalLag): // other processes remain
	}
}

// remaining names the processes that are still in the command's session.
func (t *processTree) remaining() (names []string) {
	own, _ := unix.Getsid(0)
	for _, p := range t.descendants() {
		if session, _ := unix.Getsid(p.ID); session == own || session == t.id {
			names = append(names, fmt.Sprintf("%q (PID %d)", p.Name, p.ID))
		}
	}
	return names
}

// poll is the interval between checks for the processes that outlive a command.
const poll = grace / 250

// await waits until the processes that outlive the command have ended, and returns false if ctx is done first.
func (t *processTree) await(ctx context.Context) bool {
	var keeperEnded <-chan struct{}
	if t.keeper != nil {
		keeperEnded = t.keeper.ended
	}
	tick := time.NewTicker(poll)
	defer tick.Stop()
	for t.hasRemaining() {
		select {
		case <-ctx.Done():
			return false
		case <-keeperEnded:
			keeperEnded = nil
		case <-tick.C:
		}
	}
	return true
}

// end terminates the processes that outlive the command, and kills them when kill is done. It reports
// whether all have ended. It gives up on those that this user cannot kill, but only after hold has ended;
// waits is called if it has to wait for that.
func (t *processTree) end(hold, kill context.Context, waits func()) bool {
	defer context.AfterFunc(kill, t.killGroup)()
	if kill.Err() == nil && !t.reachedAll {
		t.terminateOthers()
	}
	if kill.Err() == nil && t.await(kill) {
		return true
	}
	waits = sync.OnceFunc(waits)
	for began, delay := time.Now(), time.Millisecond; ; delay = min(poll, delay+time.Millisecond) {
		t.signalGroup(syscall.SIGKILL)
		for _, id := range t.adopted() {
			killProcess(id)
		}
		if !t.hasRemaining() {
			return true
		}
		for _, p := range t.descendants() {
			killProcess(p.ID)
		}
		time.Sleep(delay)
		if time.Since(began) < killTimeout {
			continue
		}
		if hold.Err() != nil || hold.Done() == nil {
			return !t.hasRemaining()
		}
		waits()
		pause.For(hold, 10*poll)
	}
}

// killProcess is a variable so that a test can imitate a process of another user.
var killProcess = func(id int) { signalTo(id, syscall.SIGKILL) }
