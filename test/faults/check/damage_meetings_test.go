package check

import (
	"slices"

	"github.com/conclavehq/conclave/test/faults/history"
)

// meeting finds a step of a round in the middle of the history.
func (h *hurt) meeting(kind history.Kind) (int, *history.Record) {
	h.t.Helper()
	return h.find(func(r *history.Record) bool { return r.Kind == kind && r.Token > 5 })
}

var meetingDamages = []damage{
	{"somebody late is in a round", "meeting", func(h *hurt) {
		i, r := h.meeting(history.RoundEntered)
		late := *r
		late.Lease, late.Client = 9999, 9999
		h.insert(i, late)
	}},
	{"a round begins too early", "meeting", func(h *hurt) {
		_, r := h.meeting(history.RoundEntered)
		round, first := r.Token, r.Call
		for i := range h.records {
			if other := &h.records[i]; other.Kind == history.RoundEntered && other.Token == round {
				first = min(first, other.Call)
			}
		}
		r.Call, r.Return = first-2, first-1
		h.records = slices.DeleteFunc(h.records, func(o history.Record) bool {
			return o.Kind == history.RoundEntered && o.Token != round
		})
	}},
	{"somebody is told too early that all have left", "meeting", func(h *hurt) {
		_, r := h.meeting(history.RoundLeft)
		first := r.Call
		for i := range h.records {
			if other := &h.records[i]; other.Kind == history.RoundLeft && other.Token == r.Token {
				first = min(first, other.Call)
			}
		}
		r.Call, r.Return = first-2, first-1
	}},
}
