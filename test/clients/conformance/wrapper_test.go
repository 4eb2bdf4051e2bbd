package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
	"github.com/conclavehq/conclave/test/rig/launch"
)

const cliDriver launch.Program = "github.com/conclavehq/conclave/test/clients/conformance/clidriver"

// wrapper is the CLI, whose application is a child process.
var wrapper = &client{name: "cli", dir: "../../../cmd/conclave", missing: []string{"Ahead/", "View/", "WatchStands", "WatchSeesOwnWrite", "WatchDelaysNoRelease", "StringStaysAString", "Observer/", "Block/locks/", "Block/barrier/", "BarrierRenewsEarly"}}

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

const (
	oneCall       = "each command is a client of its own, with one call"
	oneSession    = "a wrapper has one session for one request, and ends it when that fails"
	noBalancer    = "the CLI sends no requests to instances"
	stopsFirst    = "a wrapper closes its client only after it has stopped its worker"
	noLockObject  = "wrappers share no lock object"
	killsItsChild = "a wrapper kills a child that does not stop"
	noCommit      = "only the wrapper releases its hold, after its child has ended"
)

// whyNoPresence returns why a case about presence streams cannot apply to the CLI, or "" for another case.
func whyNoPresence(name string) string {
	if !isPresence(name) {
		return ""
	}
	return "the CLI has no release_on_disconnect, because the descendants of a killed wrapper keep running"
}

// notForWrapper has the cases that cannot apply to the CLI, with the reasons.
var notForWrapper = map[string]string{
	"AbandonedHandlersFreeTheirSlots":        killsItsChild,
	"TooManyAbandonedHandlers":               killsItsChild,
	"ExitOnLoss/lock/never":                  killsItsChild,
	"ExitOnLoss/term/never":                  killsItsChild,
	"ExitOnLoss/lock/blocking":               killsItsChild,
	"ExitOnLoss/term/blocking":               killsItsChild,
	"ExitOnLoss/BlockedLogger":               killsItsChild,
	"ExitOnLoss/Break":                       killsItsChild,
	"ExitOnLoss/Close":                       killsItsChild,
	"ExitOnLoss/SparesEndedCode":             killsItsChild,
	"ExitOnLoss/SparesJobs":                  killsItsChild,
	"StalledJob":                             "a child cannot check its claim, and a wrapper cannot catch SIGSTOP",
	"ReplacedCertificates":                   oneCall,
	"BrokenHoldCommitsNoBranch":              noCommit,
	"AckInAResentTransaction":                "the CLI's transactions have only keys",
	"AckInATransaction":                      "the CLI's transactions have only keys",
	"SilentLeader":                           oneCall,
	"StoppingLeader":                         oneCall,
	"DoneBelow":                              oneCall,
	"OpenRequestIsNotDone":                   oneCall,
	"IDToken/BackgroundLogin":                oneCall,
	"OneLogin":                               oneCall,
	"UserAddedAgain":                         oneCall,
	"ClosedSession":                          oneSession,
	"DeniedBackgroundRelease":                oneSession,
	"DeniedRelease":                          oneSession,
	"DeniedReleaseAfterALoss":                oneSession,
	"DeniedReleaseOfALostLock":               oneSession,
	"DeniedResendOfAGrant":                   oneSession,
	"DeniedSharedWait":                       oneSession,
	"DeniedWait":                             oneSession,
	"RejoinsAfterALostSession":               "a wrapper exits after a loss",
	"DeniedResend":                           oneSession,
	"LockAfterBackgroundRelease":             oneSession,
	"LateCancel":                             oneSession,
	"RenewalsPassWaits":                      oneSession,
	"SlowGrantOfTheLease":                    "a wrapper shows no session without a hold",
	"BlockReleasesItsOwnSlot":                noLockObject,
	"LostBlockSparesItsSuccessor":            noLockObject,
	"UnidentifiedBlocksKeepTheirSlots":       noLockObject,
	"CommitReleases":                         noCommit,
	"CommitWithAFalseComparisonReleases":     noCommit,
	"RejectedCommitReleases":                 noCommit,
	"UnknownCommitReleases":                  noCommit,
	"BrokenHoldCommitsNothing":               noCommit,
	"BalancerUsesTheBestInstances":           noBalancer,
	"BalancerCountsResendsOnWarmConnections": noBalancer,
	"BalancerSkipsAClosedPort":               noBalancer,
	"BalancerResendsOnlyIdempotentRequests":  noBalancer,
	"RegistrationWaitsForItsID":              "a wrapper watches the service instead of repeating its request",
	"RegistrationTakesOverAfterRejections":   "the Go SDK forgets no lost session, and the wrapper's pauses would exceed the case's time",
	"CloseReturnsTheJobOfAnAck":              stopsFirst,
	"CloseReturnsTheJobOfAClaim":             stopsFirst,
	"ClockDrift":                             "the clock of a released binary cannot be advanced; the margin is the Go SDK's",
	"Fork":                                   "a child inherits no client",
	"ForkWithoutHooks":                       "a child inherits no client",
	"SignalEndsNoWait/lock/task/close":       "a child cannot close its wrapper's client",
	"GreenThreads":                           "a child does not share the wrapper's threads",
	"WorkerOutlastsItsClaims":                "a child cannot delay its wrapper's renewals",
	"BoundedClose/session":                   oneSession,
	"HugeFailure":                            "the reason of a failure is the child's exit code",
	"ReturnedLaterAndBury":                   "a child returns only an exit code",
	"StalledProcess":                         "a child cannot check its hold, and a wrapper cannot catch SIGSTOP",
	"UnknownDowngrade":                       "the CLI cannot downgrade a hold",
}

// whyNotForWrapper returns why a cell of the matrix cannot apply to the CLI, or "".
func whyNotForWrapper(c cell) string {
	switch {
	case c.form == "lazy":
		return "a process returns no generator"
	case c.ending == "close":
		return "a child cannot close its wrapper's client"
	case c.grant == jobGrant && c.ending == "signal" && (c.form == "swallowing" || c.form == "never"):
		return "a forwarded signal begins the child's grace period, which only the wrapper's supervisor ends"
	}
	return ""
}

func TestWrapperExemptionsAreCases(t *testing.T) {
	testtier.Full(t)
	for name := range notForWrapper {
		if cases[name] == nil {
			t.Errorf("there is no case %q", name)
		}
	}
}

// failoverTTL returns the TTL of a session that must survive a silent node. A wrapper reserves a quarter
// of it for its child, so it needs a longer one to have as much time as a library.
func (r *rig) failoverTTL() time.Duration {
	if filepath.Base(r.driver.cmd.Path) == filepath.Base(string(cliDriver)) {
		return 2 * ttl
	}
	return ttl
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
