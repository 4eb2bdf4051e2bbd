package check

import (
	"slices"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// release finds the end of a hold that was given back.
func (h *hurt) release(fits func(r *history.Record) bool) *history.Record {
	h.t.Helper()
	_, r := h.kind(history.LocksReleased, fits)
	return r
}

// beside adds a hold that was granted while another one lasts.
func (h *hurt) beside(end *history.Record, lock history.Lock) {
	h.t.Helper()
	h.insert(len(h.records), history.Record{Client: 998, Workload: history.Locks, Kind: history.LocksTaken, Namespace: end.Namespace, Value: "beside",
		Lease: 998, Call: end.Call - 2, Return: end.Call - 1, Locks: []history.Lock{lock}})
}

// unchanged tells whether a release is of what a request was granted.
func (h *hurt) unchanged(r *history.Record) bool {
	return slices.ContainsFunc(h.records, func(g history.Record) bool {
		return g.Kind == history.LocksTaken && g.Outcome == history.OK && len(g.Locks) == len(r.Locks) && sameHold(g.Locks[0], r.Locks[0])
	})
}

var lockDamages = []damage{
	{"a reader beside a writer", "holds", func(h *hurt) {
		r := h.release(func(r *history.Record) bool { return r.Locks[0].Units == 0 && h.unchanged(r) })
		h.beside(r, history.Lock{Name: r.Locks[0].Name, Units: 1, Slot: 1, Token: r.Locks[0].Token + 1})
	}},
	{"a writer beside a reader", "holds", func(h *hurt) {
		r := h.release(func(r *history.Record) bool { return r.Locks[0].Units == 1 && h.unchanged(r) })
		h.beside(r, history.Lock{Name: r.Locks[0].Name, Token: r.Locks[0].Token + 1})
	}},
	{"a slot is given twice", "holds", func(h *hurt) {
		r := h.release(func(r *history.Record) bool { return r.Locks[0].Units == 1 && h.unchanged(r) })
		h.beside(r, history.Lock{Name: r.Locks[0].Name, Units: 1, Slot: r.Locks[0].Slot, Token: r.Locks[0].Token + 1})
	}},
	{"more units than there may be", "holds", func(h *hurt) {
		r := h.release(func(r *history.Record) bool { return r.Locks[0].Name == "slots" && r.Locks[0].Units == 3 })
		h.beside(r, history.Lock{Name: "slots", Units: 1, Room: 3, Slot: 2, Token: r.Locks[0].Token + 1})
	}},
	{"a slot that a semaphore does not have", "holds", func(h *hurt) {
		_, r := h.kind(history.LocksTaken, func(r *history.Record) bool { return r.Locks[0].Room > 0 })
		r.Locks[0].Slot = 3
	}},
	{"a token of a share goes back", "holds", func(h *hurt) {
		_, r := h.kind(history.LocksTaken, nil)
		r.Locks = slices.Clone(r.Locks)
		for i := range r.Locks {
			r.Locks[i].Token = 1
		}
	}},
	{"the parts of a request have two tokens", "holds", func(h *hurt) {
		_, r := h.kind(history.LocksTaken, func(r *history.Record) bool { return len(r.Locks) > 1 })
		r.Locks[1].Token++
	}},
	{"the same hold is given to two", "holds", func(h *hurt) {
		_, r := h.kind(history.LocksTaken, nil)
		h.insert(len(h.records), *r)
	}},
	{"a reader keeps its token as a writer", "holds", func(h *hurt) {
		_, r := h.kind(history.LockChanged, func(r *history.Record) bool { return r.Locks[0].Units > 0 && r.Locks[0].Slot == 0 })
		r.Locks[1].Token = r.Locks[0].Token
	}},
	{"a hold is released twice", "holds", func(h *hurt) {
		again := *h.release(nil)
		again.Call, again.Return = again.Return+1, again.Return+2
		h.insert(len(h.records), again)
	}},
	{"shares are lost without a reason", "holds", func(h *hurt) {
		_, r := h.kind(history.LocksLost, nil)
		r.Reason = ""
	}},
	{"a hold that is over passes a guard", "holds", func(h *hurt) {
		end := h.release(func(r *history.Record) bool { return r.Locks[0].Units == 1 })
		_, r := h.find(func(r *history.Record) bool {
			return r.Kind == history.GuardedWrite && r.Reason == GuardFailed && len(r.Locks) > 0 && sameHold(r.Locks[0], end.Locks[0]) && r.Call > end.Return
		})
		r.Outcome, r.Reason, r.Revision = history.OK, "", end.Locks[0].Token+1
	}},
	{"a lost hold passes a guard after the next one", "holds", func(h *hurt) {
		_, lost := h.kind(history.LocksLost, func(r *history.Record) bool { return r.Locks[0].Units == 0 })
		h.insert(len(h.records), history.Record{Client: 998, Workload: history.Locks, Kind: history.GuardedWrite, Namespace: lost.Namespace,
			Locks: lost.Locks, Call: lost.Call + time.Second, Return: lost.Call + time.Second, Revision: 1 << 40})
	}},
	{"a hold that nobody was given passes a guard", "holds", func(h *hurt) {
		_, r := h.kind(history.GuardedWrite, func(r *history.Record) bool { return len(r.Locks) > 0 })
		r.Locks = []history.Lock{{Name: "a", Slot: 77, Token: 77}}
	}},
	{"a write is refused while its holds last", "holds", func(h *hurt) {
		end := h.release(nil)
		_, r := h.kind(history.GuardedWrite, func(r *history.Record) bool { return len(r.Locks) > 0 && sameHold(r.Locks[0], end.Locks[0]) })
		r.Outcome, r.Reason, r.Revision = history.Refused, GuardFailed, 0
	}},
	{"a session has what it let go", "holds", func(h *hurt) {
		r := h.release(nil)
		h.insert(len(h.records), history.Record{Client: 998, Workload: history.Locks, Kind: history.LocksTaken, Namespace: r.Namespace, Value: "again",
			Lease: 998, Call: r.Return + 1, Return: r.Return + 2, Outcome: history.Refused, Reason: alreadyHeld, Locks: r.Locks})
	}},
	{"a refused request has a mutex", "holds", func(h *hurt) {
		_, seen := h.kind(history.LineSeen, func(r *history.Record) bool { return len(r.Locks) > 0 })
		_, r := h.kind(history.LocksTaken, func(r *history.Record) bool { return r.Value == seen.Locks[0].By })
		r.Outcome, r.Reason = history.Refused, "HELD"
	}},
	{"a request has one mutex before the other", "holds", func(h *hurt) {
		_, seen := h.kind(history.LineSeen, func(r *history.Record) bool { return len(r.Locks) > 0 })
		seen.Locks = slices.Clone(seen.Locks)
		seen.Locks[0].Token = 1
	}},
	{"two in a mutex, and one is alone", "holds", func(h *hurt) {
		_, seen := h.kind(history.LineSeen, func(r *history.Record) bool { return len(r.Locks) == 1 && r.Locks[0].Units == 0 })
		seen.Locks = append(slices.Clone(seen.Locks), history.Lock{Name: seen.Key, Units: 1, Slot: 1, Token: 1})
	}},
	{"who is first waits for room that is there", "holds", func(h *hurt) {
		_, seen := h.kind(history.LineSeen, func(r *history.Record) bool { return h.waits(r, 0) && h.noneGranted(r) })
		seen.Locks = nil
	}},
	{"who comes later is granted before", "holds", func(h *hurt) {
		_, seen := h.kind(history.LineSeen, func(r *history.Record) bool { return h.waits(r, 0) })
		_, first := h.kind(history.LocksTaken, func(r *history.Record) bool { return r.Value == seen.Values[0] })
		h.insert(len(h.records), history.Record{Client: 998, Workload: history.Locks, Kind: history.LocksTaken, Namespace: seen.Namespace, Value: "later",
			Lease: 998, Call: seen.Return + 1, Return: seen.Return + 2, Locks: []history.Lock{{Name: seen.Key, Units: 1, Slot: 9, Token: first.Locks[0].Token - 1}}})
	}},
}

// A writer who was not told whether others may share the mutex is not alone any more.
func TestUnknownDowngrade(t *testing.T) {
	writer, reader := history.Lock{Name: "a", Token: 5}, history.Lock{Name: "a", Units: 1, Slot: 1, Token: 7}
	records := []history.Record{
		{Kind: history.LocksTaken, Lease: 1, Value: "v1", Locks: []history.Lock{writer}, Call: 1, Return: 2},
		{Kind: history.LockChanged, Lease: 1, Outcome: history.Unknown, Locks: []history.Lock{writer, {Name: "a", Units: 1, Token: 5}}, Call: 3, Return: 4},
		{Kind: history.LocksTaken, Lease: 2, Value: "v2", Locks: []history.Lock{reader}, Call: 5, Return: 6},
		{Kind: history.GuardedWrite, Locks: []history.Lock{writer}, Revision: 8, Call: 7, Return: 8},
	}
	for i := range records {
		records[i].Workload, records[i].Namespace = history.Locks, "default"
	}
	wants(t, records, "holds", "")
	reader.Units, reader.Slot = 0, 0
	records[2].Locks = []history.Lock{reader}
	wants(t, records, "holds", "one of them is alone")
}

// waits tells whether somebody at a place in a line was granted that mutex alone, after the look.
func (h *hurt) waits(seen *history.Record, place int) bool {
	return len(seen.Values) > place && slices.ContainsFunc(h.records, func(r history.Record) bool {
		return r.Kind == history.LocksTaken && r.Value == seen.Values[place] && len(r.Locks) == 1 && r.Return > seen.Return
	})
}

// noneGranted tells whether all who were seen in a line were granted something after the look.
func (h *hurt) noneGranted(seen *history.Record) bool {
	return !slices.ContainsFunc(h.records, func(r history.Record) bool {
		return r.Kind == history.LocksTaken && slices.Contains(seen.Values, r.Value) && r.Return <= seen.Return
	})
}

func sameHold(a, b history.Lock) bool {
	return a.Name == b.Name && a.Slot == b.Slot && a.Token == b.Token
}
