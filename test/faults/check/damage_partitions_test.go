package check

import (
	"slices"

	"github.com/conclavehq/conclave/test/faults/history"
)

// successor finds work on a partition, and the next one on the same partition.
func (h *hurt) successor() (first, next *history.Record) {
	h.t.Helper()
	i, first := h.find(func(r *history.Record) bool { return r.Kind == history.PartitionsWorked })
	_, next = h.after(i, func(r *history.Record) bool {
		return r.Kind == history.PartitionsWorked && r.Partitions[0].Number == first.Partitions[0].Number
	})
	next.Partitions = slices.Clone(next.Partitions)
	return first, next
}

// atRest finds the work of the member with a weight at the end.
func (h *hurt) atRest(weight int64) *history.Record {
	h.t.Helper()
	_, r := h.find(func(r *history.Record) bool { return r.Kind == history.PartitionsWorked && r.Weight == weight })
	return r
}

// guardedPartition tells whether a record is a write for a partition with that outcome.
func guardedPartition(r *history.Record, outcome history.Outcome) bool {
	return r.Kind == history.GuardedWrite && len(r.Partitions) > 0 && r.Outcome == outcome
}

var partitionDamages = []damage{
	{"two work on a partition", "partition", func(h *hurt) {
		i, r := h.find(func(r *history.Record) bool { return r.Kind == history.PartitionsWorked })
		h.insert(i, *r)
	}},
	{"a partition comes with an older token", "partition", func(h *hurt) {
		first, next := h.successor()
		next.Partitions[0].Token = first.Partitions[0].Token - 1
	}},
	{"a partition comes with the token of another member", "partition", func(h *hurt) {
		first, next := h.successor()
		next.Partitions[0].Token = first.Partitions[0].Token
	}},
	{"a write for a partition of somebody else is taken", "partition", func(h *hurt) {
		_, r := h.find(func(r *history.Record) bool { return guardedPartition(r, history.Refused) })
		r.Outcome, r.Reason, r.Revision = history.OK, "", 1_000_000
	}},
	{"a write of the owner is refused", "partition", func(h *hurt) {
		_, r := h.find(func(r *history.Record) bool {
			return guardedPartition(r, history.OK) && slices.ContainsFunc(h.records, func(later history.Record) bool {
				return guardedPartition(&later, history.OK) && later.Partitions[0] == r.Partitions[0] && later.Call > r.Return
			})
		})
		r.Outcome, r.Reason, r.Revision = history.Refused, GuardFailed, 0
	}},
	{"a member has more than its part", "partition", func(h *hurt) { h.atRest(3).Weight = 1 }},
	{"a partition belongs to nobody", "partition", func(h *hurt) {
		r := h.atRest(1 + 1)
		r.Partitions = r.Partitions[1:]
		r.Weight = 1
	}},
}
