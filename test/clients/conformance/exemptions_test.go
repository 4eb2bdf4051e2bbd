package conformance

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

// Every client runs every case, unless this file says why its rule cannot apply.

// covers reports whether the name of an exemption stands for a case.
func covers(exemption, name string) bool {
	return name == exemption || strings.HasSuffix(exemption, "/") && strings.HasPrefix(name, exemption)
}

// whyNot returns why a case cannot apply to a client, or "".
func (c *client) whyNot(name string) string {
	for exemption, why := range c.exempt {
		if covers(exemption, name) {
			return why
		}
	}
	if c != wrapper && wrapperCases[name] != nil {
		return "a library ends no child process"
	}
	if cell, ok := cells[name]; ok && c == wrapper {
		return whyNotForWrapper(cell)
	}
	return ""
}

func TestExemptionsNameCases(t *testing.T) {
	names := slices.Collect(maps.Keys(cases))
	for _, client := range append(clients, wrapper) {
		for exemption := range client.exempt {
			if !slices.ContainsFunc(names, func(name string) bool { return covers(exemption, name) }) {
				t.Errorf("%s is exempt from %q, which is no case", client.name, exemption)
			}
		}
	}
}

const (
	noFork      = "its runtime does not continue in a forked child"
	noGevent    = "only threads of Python can be patched by gevent"
	noDowngrade = "only the Go SDK can downgrade a hold"
	oneAhead    = "a single handler claims nothing ahead, because it could block the return of those jobs"
	ownLoop     = "an election loop or a worker has its own thread, outside the caller's block"
	syncForks   = "a forked child has no event loop; the synchronous client tests the core's hooks"
)

var notForGo = map[string]string{
	"Fork": noFork, "ForkWithoutHooks": noFork, "Presence/Fork": noFork, "Presence/ForkedChildOutlives": noFork,
	"GreenThreads": noGevent,

	"Partitions/SurrogateKey": "a string is a sequence of bytes",
}

var notForPython = map[string]string{"UnknownDowngrade": noDowngrade}

var notForAsyncio = map[string]string{
	"Fork": syncForks, "ForkWithoutHooks": syncForks, "Presence/Fork": syncForks, "Presence/ForkedChildOutlives": syncForks,
	"GreenThreads":     noGevent,
	"UnknownDowngrade": noDowngrade,
}

var notForTypeScript = map[string]string{
	"Fork": noFork, "ForkWithoutHooks": noFork, "Presence/Fork": noFork, "Presence/ForkedChildOutlives": noFork,
	"GreenThreads":     noGevent,
	"UnknownDowngrade": noDowngrade,

	"Ahead/Bytes":                      oneAhead,
	"Ahead/LateJobsPassNoReturnedOne":  oneAhead,
	"Ahead/OneHandlerAwaitsItsReturns": oneAhead,
	"Ahead/OneHandlerKeepsTheOrder":    oneAhead,
}

var notForJava = map[string]string{
	"Fork": noFork, "ForkWithoutHooks": noFork, "Presence/Fork": noFork, "Presence/ForkedChildOutlives": noFork,
	"GreenThreads":     noGevent,
	"UnknownDowngrade": noDowngrade,

	"Enclosed/lock/loop":   ownLoop,
	"Enclosed/term/worker": ownLoop,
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

var notForWrapper = map[string]string{
	"Abandon/":                               "a wrapper exits after a loss",
	"Shared/CloseCancelsWaits":               oneSession,
	"Shared/LostTermFreesItsSession":         oneSession,
	"TimeLimit/ExtendFindsTheLoss":           "the extension is a command of its own, which only fails",
	"TimeLimit/ExtendEndsWithTheGrant":       killsItsChild,
	"Ahead/":                                 "a wrapper starts a process for each job, and so claims none ahead",
	"Balancer/":                              noBalancer,
	"Enclosed/":                              "a nested command is part of the child's process tree, which ends with the grant",
	"ExitOnLoss/":                            killsItsChild,
	"Observer/":                              "the CLI has no observer",
	"Partitions/":                            "a wrapper runs one command for its whole share; cmd/conclave/testdata/script/partitions.txt checks observe and locate",
	"Presence/":                              "the CLI has no release_on_disconnect, because the descendants of a killed wrapper keep running",
	"Shared/BrokenLockKeepsItsSession":       oneSession,
	"Shared/CallersExcludeEachOther":         oneSession,
	"Shared/DeniedDeregistration":            oneSession,
	"UnchangedInstanceIsNotPolled":           "the CLI watches its instance",
	"Shared/DeniedRelease":                   oneSession,
	"Shared/LostSession":                     oneSession,
	"Shared/OneBrokenLock":                   oneSession,
	"Shared/Registrations":                   oneSession,
	"Shared/SlotsAndReadersWait":             oneSession,
	"Shared/CutConnection":                   oneCall,
	"Shared/Fallback":                        oneCall,
	"Shared/FallbackLeavesDescriptors":       oneCall,
	"Shared/OneSessionForOneName":            oneSession,
	"Shared/LateCancel":                      oneSession,
	"Shared/NotUpgraded":                     "a wrapper works before an upgrade is finalized",
	"HandlerMarksItsJobs":                    "a child's command is another process, which adds its job under the claim's guard",
	"Shared/FewConnections":                  oneCall,
	"Shared/SlowWatch":                       oneCall,
	"StringStaysAString":                     "a child gets and returns bytes",
	"View/":                                  "the CLI has no views",
	"WatchDelaysNoRelease":                   oneCall,
	"WatchSeesOwnWrite":                      oneCall,
	"WatchStands":                            oneCall,
	"AbandonedHandlersFreeTheirSlots":        killsItsChild,
	"TooManyAbandonedHandlers":               killsItsChild,
	"StalledJob":                             "a child cannot check its claim, and a wrapper cannot catch SIGSTOP",
	"BrokenHoldCommitsNoBranch":              noCommit,
	"AckInAResentTransaction":                "the CLI's transactions have only keys",
	"AckInATransaction":                      "the CLI's transactions have only keys",
	"SilentLeader":                           "a worker also extends its claims, which the case's node answers; StoppingLeader checks that it avoids a failed leader, and SilentNodeKeepsTheSession that it leaves a silent node",
	"DoneBelow":                              oneCall,
	"OpenRequestIsNotDone":                   oneCall,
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
	"RegistrationWaitsForItsID":              "a wrapper watches the service instead of repeating its request; cmd/conclave/testdata/script/registry.txt checks that it waits",
	"CloseReturnsTheJobOfAnAck":              stopsFirst,
	"CloseReturnsTheJobOfAClaim":             stopsFirst,
	"ClockDrift":                             "the clock of a released binary cannot be advanced; Go runs this case for the SDK's margin, and Block/lock/plain/partition checks the wrapper's",
	"Fork":                                   "a child inherits no client",
	"ForkWithoutHooks":                       "a child inherits no client",
	"SignalEndsNoWait/lock/task/close":       "a child cannot close its wrapper's client",
	"GreenThreads":                           "a child does not share the wrapper's threads",
	"WorkerOutlastsItsClaims":                "the TTL of a wrapper's session is its flag --ttl",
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
