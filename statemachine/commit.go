package statemachine

import (
	"slices"

	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/schedule"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// commit writes the batch, publishes its events and results, and wakes waiters.
func (m *Machine) commit() error {
	a := m.applier
	a.saveHeads()
	dues, leaseDues, wakes := a.nextDues(), a.nextLeaseDues(), a.nextWakes(false)
	m.progress.raiseFloor(a.shard)
	m.removals.Record(a.events) // first, so that a list without an instance has its removal
	if err := a.batch.Commit(); err != nil {
		return err
	}

	progress := make([]feed.Progress, len(a.touched))
	var omitted []feed.Filter
	for i, ns := range a.touched {
		progress[i] = feed.Progress{Namespace: uint32(ns.id), Revision: ns.revision, KeysUntold: !ns.watched || ns.restarted}
		omitted = append(omitted, ns.omitted...)
		m.due.set(uint32(ns.id), dues[i].at, dues[i].found)
		m.leaseDue.set(uint32(ns.id), leaseDues[i].at, leaseDues[i].found)
		if ns.rescheduled || ns.dropped {
			m.wakes.set(uint32(ns.id), wakes[i].at, wakes[i].found)
		}
		if ns.rescheduled {
			m.scheduled.add(uint32(ns.id))
		}
		if ns.oldSchedules {
			m.old.add(uint32(ns.id))
			m.wakes.signal()
		}
	}
	m.changed.add(a.touched)
	m.countLosses(a.events)
	m.config.Journal.Add(m.config.Shard, a.entries, a.db.FilesVersion())
	m.disconnects.Record(a.events)
	m.feed.PublishExcept(omitted, a.events, progress, a.shard.GetAppliedIndex())
	for _, ns := range a.dropped {
		m.feed.ResetNamespace(uint32(ns))
	}
	if a.hash {
		m.startHash(a.shard.GetAppliedIndex())
	}
	m.progress.advance(a.shard)
	if m.config.Results != nil {
		for _, o := range a.outcomes {
			m.config.Results(o.batchID, o.results)
		}
	}
	a.reset()
	return nil
}

// saveHeads writes the records of the shard and of the changed namespaces to the batch.
func (a *applier) saveHeads() {
	a.batch.Set(shardKey, mustEncode(a.shard))
	for _, ns := range a.touched {
		if ns.changed {
			a.batch.Set(namespaceKey(ns.id), mustEncode(&storagev1.NamespaceRecord{
				Revision: ns.revision, Dropped: ns.dropped, ClockAheadMs: ns.ahead, Restoration: ns.restoration, KeysChangedMs: ns.keysChanged,
			}))
			ns.known, ns.changed = true, false
		}
	}
}

// firstDue is the log clock at which the first timer of a namespace is due, if it has one.
type firstDue struct {
	at    int64
	found bool
}

// nextLeaseDues returns the first lease deadlines of the touched namespaces, in their order.
func (a *applier) nextLeaseDues() []firstDue {
	dues := make([]firstDue, len(a.touched))
	for i, ns := range a.touched {
		at, found := core.NextLeaseDue(a.tx.begin(a.batch, ns, a.clock(ns), 0))
		dues[i] = firstDue{at: int64(at) - ns.ahead, found: found && !restoring(ns.restoration)}
	}
	return dues
}

// nextDues returns the first due times of the touched namespaces, in their order.
func (a *applier) nextDues() []firstDue {
	dues := make([]firstDue, len(a.touched))
	for i, ns := range a.touched {
		if restoring(ns.restoration) {
			dues[i] = firstDue{at: ns.restoration.GetUntilMs(), found: true}
			continue
		}
		at, found := core.NextDue(a.tx.begin(a.batch, ns, a.clock(ns), 0))
		dues[i] = firstDue{at: int64(at) - ns.ahead, found: found}
	}
	return dues
}

// nextWakes returns when the first schedule of each touched namespace wants to be looked at, if
// that may have changed; nil if it has for none.
func (a *applier) nextWakes(all bool) []firstDue {
	if !all && !slices.ContainsFunc(a.touched, func(ns *namespace) bool { return ns.rescheduled || ns.dropped }) {
		return nil
	}
	wakes := make([]firstDue, len(a.touched))
	for i, ns := range a.touched {
		wakes[i].at, wakes[i].found = schedule.NextWake(a.tx.begin(a.batch, ns, 0, 0))
	}
	return wakes
}

// reset begins the next commit. The slices of events and results are not reused,
// because others hold them.
func (a *applier) reset() {
	for _, ns := range a.touched {
		ns.touched, ns.restarted, ns.rescheduled, ns.oldSchedules, ns.omitted = false, false, false, false, nil
	}
	clear(a.entries)
	a.touched, a.entries = a.touched[:0], a.entries[:0]
	a.batch, a.events, a.dropped, a.outcomes, a.fresh, a.hash = nil, nil, nil, nil, nil, false
}
