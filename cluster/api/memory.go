package api

import (
	"fmt"
	"strings"

	"github.com/conclavehq/conclave/internal/format/keys"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// MemoryError is the ErrNoSpace of a command that would grow the in-memory state while a node is at
// its limit.
type MemoryError struct {
	Node string
	// Most is what takes the most memory there. It is nil if the node has not reported that.
	Most *peerv1.MemoryUse
}

// Error returns the cause and the remedy.
func (e *MemoryError) Error() string {
	return fmt.Sprintf("node %s is at its memory limit, so new jobs are rejected, then other writes that accumulate, and an eighth above it locks too: %s", e.Node, MemoryAdvice(e.Most))
}

// Unwrap returns ErrNoSpace.
func (e *MemoryError) Unwrap() error { return ErrNoSpace }

// memoryRemedies has, by kind, what its records are called and how to remove them. NS stands for the namespace.
var memoryRemedies = map[string]struct{ records, remedy string }{
	keys.KindJobs.String():         {"unfinished jobs", "run more workers, remove jobs with `conclave -n NS queue purge QUEUE`"},
	keys.KindRetainedJobs.String(): {"jobs that were retained before the upgrade to 0.6.0", "remove them with `conclave -n NS queue purge QUEUE --state done` (or dead)"},
	keys.KindSessions.String():     {"sessions, leases and their waits", "close or revoke those that `conclave -n NS lease list` shows"},
	keys.KindLeasedKeys.String():   {"keys with a lease or TTL", "delete them with `conclave -n NS del --prefix PREFIX`"},
	keys.KindLocks.String():        {"locks and their waiters", "release those that `conclave -n NS mutex list` shows"},
	keys.KindElections.String():    {"elections and their candidates", "stop those that `conclave -n NS election list` shows"},
	keys.KindInstances.String():    {"service instances", "deregister those that `conclave -n NS service list` shows"},
	keys.KindRates.String():        {"rate limits", "use fewer names or shorter periods (see `conclave -n NS limit list`)"},
	keys.KindSchedules.String():    {"schedules", "remove some with `conclave -n NS schedule delete NAME`"},
	keys.KindBarriers.String():     {"barriers", "break those that `conclave -n NS barrier list` shows"},
	keys.KindPartitions.String():   {"partition groups", "stop members of those that `conclave -n NS partitions list` shows"},
}

// MemoryAdvice names what takes the most memory on a node, which may be nil, and says how to free memory.
func MemoryAdvice(most *peerv1.MemoryUse) string {
	const raise = "raise the node's --memory-limit"
	kind, known := memoryRemedies[most.GetKind()]
	switch {
	case most == nil:
		return "finish or purge jobs, close sessions, or " + raise
	case !known || most.GetNamespaceId() == 0 && most.GetNamespace() == "":
		return "records that cannot be removed, such as those of users and namespaces, take the most; " + raise
	case most.GetNamespace() == "":
		return kind.records + " in a namespace that is hidden from this user, or is being deleted, take the most; ask an administrator to run `conclave status`"
	}
	return fmt.Sprintf("%s in the namespace %q take the most (%.1f MiB); %s, or %s", kind.records, most.GetNamespace(),
		float64(most.GetBytes())/(1<<20), strings.ReplaceAll(kind.remedy, "NS", most.GetNamespace()), raise)
}
