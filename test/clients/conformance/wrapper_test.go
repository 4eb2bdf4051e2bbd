package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
	"github.com/conclavehq/conclave/test/rig/launch"
)

const cliDriver launch.Program = "github.com/conclavehq/conclave/test/clients/conformance/clidriver"

// wrapper is the CLI, whose application is a child process.
var wrapper = &client{name: "cli", dir: "../../../cmd/conclave", exempt: notForWrapper}

// wrapperDriver returns the driver for a conclave binary. Its process group ends with the test.
func wrapperDriver(t *testing.T, binary string) command {
	driver := cliDriver.Path(t)
	sockets, err := os.MkdirTemp("", "") // the path of t.TempDir may be too long for a socket
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, os.RemoveAll(sockets)) })
	return func() *exec.Cmd {
		cmd := exec.Command(driver, binary, sockets)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // also keeps wrappers away from the terminal
		return cmd
	}
}

// failoverTTL returns the TTL of a session that must survive a silent node. A wrapper reserves a quarter
// of it for its child, so it needs a longer one to have as much time as a library.
func (r *rig) failoverTTL() time.Duration {
	if filepath.Base(r.driver.cmd.Path) == filepath.Base(string(cliDriver)) {
		return 3 * ttl
	}
	return 2 * ttl
}

// stubbornLock makes the wrapper hold the mutex "m" for a child that ignores SIGTERM.
func (r *rig) stubbornLock(ttl, delay time.Duration) *operation {
	hold := r.start("lock", fields{"name": "m", "ttl_ms": ttl, "delay_ms": delay, "stubborn": true})
	hold.ok()
	return hold
}

// stopWhileCutOff sends a stop signal shortly before the loss. It ends the child's shell at once.
func (o *operation) stopWhileCutOff() {
	o.Freeze()
	o.elapse(ttl / 4)
	o.cancel()
}

// wrapperCases are about ending a child process. A loss counts only once the child is gone.
var wrapperCases = map[string]func(*rig){
	"LockLostWhileStopping": func(r *rig) {
		hold := r.stubbornLock(ttl, 0)
		hold.stopWhileCutOff()
		hold.displaced()
	},

	"TermLostWhileStopping": func(r *rig) {
		leader := r.start("lead", fields{"name": "e", "value": "v", "ttl_ms": ttl, "stubborn": true})
		leader.event("elected")
		leader.stopWhileCutOff()
		_, err := r.rival().Election("e").Campaign(r.brief(), "rival")
		r.must(err)
		leader.lostByNow()
	},

	"ClaimLostWhileStopping": func(r *rig) {
		r.enqueue(conclave.WithBackoff(time.Millisecond, time.Millisecond))
		worker := r.start("work", fields{"name": "q", "concurrency": 1, "claim_ms": claim, "ttl_ms": longTTL, "stubborn": true})
		worker.event("job")
		worker.stopWhileCutOff()
		_, err := r.rival().Worker("q").Claim(r.brief(), 1)
		r.must(err)
		worker.lostByNow()
	},

	// Promise R7: a lock-delay of one TTL prevents overlap.
	"BreakWhileCutOff": func(r *rig) {
		hold := r.stubbornLock(ttl, ttl)
		r.Freeze()
		r.breakHold("m")
		hold.displaced()
	},

	// The next renewal reports the break, when most of the delay has passed.
	"BreakIsReportedLate": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		hold := r.stubbornLock(ttl, ttl)
		r.breakHold("m")
		hold.displaced()
	},

	"BreakLeavesTheRestOfTheDelay": func(r *rig) {
		hold := r.start("lock", fields{"name": "m", "slots": 1, "ttl_ms": longTTL, "delay_ms": ttl, "stubborn": true})
		hold.ok()
		r.streaming("WatchLease")
		r.breakHold("m")
		r.elapse(ttl * 3 / 8)
		r.require(hold.held(), "the child was killed long before the end of the lock-delay")
		hold.displaced()
	},

	// The wrapper reports the failed drain before it forwards the signal.
	"BlockedOutputAndStopSignal": func(r *rig) {
		registration := r.start("register", fields{"name": "web", "key": "w1", "value": "10.0.0.7:80", "ttl_ms": longTTL})
		registration.ok()
		r.do("block_log", nil)
		r.Handle("UpdateInstance", noQuorum)
		registration.cancel()
		registration.event("lost")
	},
}
