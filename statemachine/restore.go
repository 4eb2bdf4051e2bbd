package statemachine

import (
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes"
	"github.com/conclavehq/conclave/recipes/core"
)

// restorationPatience is how long, in milliseconds of the log clock, a restoration waits for
// its next part before what has come is removed.
const restorationPatience = 60_000

// clock returns the time in a namespace. That of a restored one goes on from the time at which
// its backup was made, because the records are full of such times.
func (a *applier) clock(ns *namespace) core.Clock {
	return core.Clock(a.shard.GetClockMs() + ns.ahead)
}

// restoring reports whether a namespace is between the first part of its restoration and the
// last one. Nobody can use it then.
func restoring(r *storagev1.RestorationRecord) bool { return r.GetUntilMs() != 0 }

func beingRestored(ns keys.Namespace) *logv1.Refusal {
	return &logv1.Refusal{
		Reason: logv1.Reason_REASON_WRONG_STATE,
		Detail: fmt.Sprintf("namespace %d is being restored; it can be used when that is done", ns),
	}
}

// restore applies a part of a restoration. A part that comes again has no effect.
func (a *applier) restore(t *tx, command *logv1.Command) *logv1.Refusal {
	part := command.GetRestoreNamespace()
	ns, attempt := t.ns, part.GetAttempt()
	switch known := ns.restoration.GetAttempt() == attempt; {
	case ns.id == keys.Shard:
		return &logv1.Refusal{Reason: logv1.Reason_REASON_INVALID_ARGUMENT, Detail: "the shard's own namespace cannot be restored"}
	case ns.dropped:
		return notFound(ns.id)
	case part.GetAbandon():
		if known && restoring(ns.restoration) {
			a.empty(ns)
		}
		return nil
	case known && part.GetPart() < ns.restoration.GetNext():
		return nil
	case !known && part.GetPart() == 0:
		if !restoring(ns.restoration) && a.inUse(ns.id) {
			return &logv1.Refusal{Reason: logv1.Reason_REASON_NAMESPACE_NOT_EMPTY, Detail: "the namespace is in use; restore into a new one"}
		}
		a.empty(ns)
		ns.restoration = &storagev1.RestorationRecord{Attempt: attempt}
	case !known || part.GetPart() != ns.restoration.GetNext():
		return &logv1.Refusal{
			Reason: logv1.Reason_REASON_WRONG_STATE,
			Detail: "the restoration of the namespace was given up, or another one has taken its place",
		}
	}
	if refusal := a.place(ns.id, part.GetRecords()); refusal != nil {
		return refusal
	}
	ns.changed = true
	ns.restoration.Next++
	ns.restoration.UntilMs = a.shard.GetClockMs() + restorationPatience
	if head := part.GetHead(); head != nil {
		ns.restoration.UntilMs = 0
		ns.ahead = head.GetClockMs() - a.shard.GetClockMs()
		t.revision, t.restarted, t.clock = max(t.revision, head.GetRevision()), true, a.clock(ns)
		recipes.Rebuild(t)
		recipes.Begin(t, command) // a schedule can create a job before any request arrives
		ns.rescheduled, ns.oldSchedules = true, true
	}
	return nil
}

// place writes records that were of another namespace.
func (a *applier) place(ns keys.Namespace, records []*logv1.StoredRecord) *logv1.Refusal {
	for _, record := range records {
		if len(record.GetKey()) == 0 || !ofNamespaces(keys.Table(record.GetKey()[0])) {
			return &logv1.Refusal{
				Reason: logv1.Reason_REASON_INVALID_ARGUMENT,
				Detail: fmt.Sprintf("no namespace has a record with the key %x", record.GetKey()),
			}
		}
	}
	for _, record := range records {
		a.batch.Set(append(keys.NamespacePrefix(ns), record.GetKey()...), record.GetValue())
	}
	return nil
}

// ofNamespaces reports whether a table has records of namespaces on disk, not of the cluster.
func ofNamespaces(t keys.Table) bool {
	ofCluster := t >= keys.NodeRecord && t <= keys.RightsChange
	return t >= keys.Meta && !ofCluster && keys.Where(t) != keys.Derived
}

// inUse reports whether anything is in a namespace but what clients leave by asking.
func (a *applier) inUse(ns keys.Namespace) (found bool) {
	for _, table := range []keys.Table{
		keys.Latest, keys.Lease, keys.Mutex, keys.Election, keys.Queue, keys.Job, keys.Instance, keys.Schedule,
		keys.Counter, keys.Rate,
	} {
		prefix := keys.Prefix(ns, table)
		a.batch.Scan(prefix, keys.After(prefix), func(_, _ []byte) bool {
			found = true
			return false
		})
	}
	return found
}

// empty removes everything from a namespace that was not in use, but not its revision.
func (a *applier) empty(ns *namespace) {
	a.batch.DeletePrefix(keys.NamespacePrefix(ns.id))
	ns.restoration, ns.changed, ns.rescheduled = nil, true, true
	a.dropped = append(a.dropped, ns.id) // its subscribers look again
}

// endRestoration ends a restoration whose next part did not come in time, or that the state had
// when it was taken into another cluster. own is false if the command is for the rules.
func (a *applier) endRestoration(ns *namespace, command *logv1.Command) (result *logv1.Result, own bool) {
	if !restoring(ns.restoration) {
		return nil, false
	}
	if command.GetRefound() != nil {
		a.empty(ns)
		return nil, false
	}
	var fired int32
	if a.shard.GetClockMs() >= ns.restoration.GetUntilMs() {
		a.empty(ns)
		fired = 1
	}
	return &logv1.Result{
		Revision: ns.revision, Body: &logv1.Result_ExpireTimers{ExpireTimers: &logv1.ExpireTimersResult{Fired: fired}},
	}, true
}
