package check

import (
	"slices"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// number finds a call about a counter.
func (h *hurt) number(kind history.Kind, outcome history.Outcome, fits func(n *history.Number) bool) (int, *history.Record) {
	h.t.Helper()
	return h.find(func(r *history.Record) bool { return r.Kind == kind && r.Outcome == outcome && fits(r.Number) })
}

func anyNumber(*history.Number) bool { return true }

var numberDamages = []damage{
	{"adds are lost", "number", func(h *hurt) {
		n := 0
		h.records = slices.DeleteFunc(h.records, func(r history.Record) bool {
			n++
			return r.Kind == history.NumberAdded && n%3 == 0
		})
	}},
	{"IDs are given twice", "number", func(h *hurt) {
		i, r := h.number(history.IDsTaken, history.OK, anyNumber)
		h.insert(i, *r)
	}},
	{"a counter is below an ID", "number", func(h *hurt) {
		_, r := h.number(history.NumberSeen, history.OK, func(n *history.Number) bool { return n.Before > 0 })
		r.Number.Before, r.Number.After = 0, 0
	}},
	{"too few IDs are given", "number", func(h *hurt) {
		_, r := h.number(history.IDsTaken, history.OK, anyNumber)
		r.Number.Wanted++
	}},
	{"a bound is passed", "number", func(h *hurt) {
		_, r := h.number(history.NumberAdded, history.OK, func(n *history.Number) bool { return n.Bounded && !n.Clamped && n.Wanted > 0 })
		r.Number.Max = r.Number.After - 1
	}},
	{"a clamped add says what was asked", "number", func(h *hurt) {
		_, r := h.number(history.NumberAdded, history.OK, func(n *history.Number) bool { return n.After == n.Max && n.After < n.Before+n.Wanted })
		r.Number.After = r.Number.Before + r.Number.Wanted
	}},
	{"an add is refused that has room", "number", func(h *hurt) {
		_, r := h.number(history.NumberAdded, history.Refused, func(n *history.Number) bool { return n.Bounded })
		r.Number.Before, r.Number.After = 5, 5
	}},
	{"a set is refused that expects what is there", "number", func(h *hurt) {
		_, r := h.find(func(r *history.Record) bool { return r.Reason == valueChanged })
		r.Number.Expected = r.Number.After
	}},
	{"a set ends at another value", "number", func(h *hurt) {
		_, r := h.number(history.NumberSet, history.OK, anyNumber)
		r.Number.Wanted++
	}},
	{"a wait ends too early", "number", func(h *hurt) {
		_, r := h.number(history.NumberAwaited, history.OK, anyNumber)
		r.Number.Wanted = r.Number.After + 1
	}},
	{"somebody waits for what is there", "number", func(h *hurt) {
		_, r := h.find(func(seen *history.Record) bool {
			return seen.Kind == history.NumberSeen && seen.Number.Wanted > 0 && slices.ContainsFunc(h.records, func(w history.Record) bool {
				return w.Kind == history.NumberAwaited && w.Lease == seen.Lease && w.Number.Wanted == seen.Number.Wanted &&
					w.Call < seen.Call && w.Return > seen.Return
			})
		})
		r.Number.Before, r.Number.After = r.Number.Wanted, r.Number.Wanted
	}},
}

// A gap is excused by an outcome that is not known, and by one only.
func TestGapsOfACounter(t *testing.T) {
	add := func(outcome history.Outcome, before, after int64, at time.Duration) history.Record {
		return history.Record{Workload: history.Numbers, Kind: history.NumberAdded, Outcome: outcome, Namespace: "default", Key: "n",
			Call: at, Return: at + 1, Number: &history.Number{Wanted: after - before, Before: before, After: after}}
	}
	seen := add(history.OK, 9, 9, 90)
	seen.Kind, seen.Number.Wanted = history.NumberSeen, 0
	wait := add(history.OK, 7, 7, 80)
	wait.Kind, wait.Number.Wanted = history.NumberAwaited, 6
	first, last, lost := add(history.OK, 0, 4, 10), add(history.OK, 6, 9, 20), add(history.Unknown, 0, 0, 15)
	wants(t, []history.Record{first, add(history.OK, 4, 6, 30), last, seen}, "number", "")
	wants(t, []history.Record{first, last, lost, seen}, "number", "")
	wants(t, []history.Record{first, last, seen}, "number", "at 1 values that no change led to")
	wants(t, []history.Record{first, last, lost, add(history.OK, 4, 6, 30), add(history.OK, 4, 6, 40), seen}, "number", "")
	wants(t, []history.Record{first, last, lost}, "number", "")
	wants(t, []history.Record{first, seen}, "number", "at 1 values")
	wants(t, []history.Record{first, add(history.OK, 4, 6, 30), last, wait, seen}, "number", "where \"n\" had not been")

	// Who waits for what is there is wrong only while the session lasts.
	seen.Number.Wanted, seen.Lease = 8, 5
	wait = add(history.Unknown, 0, 0, 40)
	wait.Kind, wait.Number.Wanted, wait.Lease, wait.Return, wait.Reason = history.NumberAwaited, 8, 5, 100, "CANCELED"
	wants(t, []history.Record{first, add(history.OK, 4, 6, 30), last, wait, seen}, "number", "somebody waits for 8")
	wait.Reason = "SESSION_EXPIRED"
	wants(t, []history.Record{first, add(history.OK, 4, 6, 30), last, wait, seen}, "number", "")
}
