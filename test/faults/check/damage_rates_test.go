package check

import (
	"github.com/conclavehq/conclave/test/faults/history"
)

// own finds a take from a bucket with one client that fits, and the one before it.
func (h *hurt) own(fits func(before, r *history.Record) bool) (before, r *history.Record) {
	h.t.Helper()
	_, r = h.find(func(r *history.Record) bool {
		if r.Kind != history.TokensTaken || r.Key == "s/0" {
			return false
		}
		last := h.takeBefore(r)
		return last != nil && fits(last, r)
	})
	return h.takeBefore(r), r
}

func (h *hurt) takeBefore(r *history.Record) (last *history.Record) {
	for i := range h.records {
		switch other := &h.records[i]; {
		case other == r:
			return last
		case other.Kind == history.TokensTaken && other.Key == r.Key && other.Outcome == history.OK:
			last = other
		}
	}
	return nil
}

var rateDamages = []damage{
	{"more is taken than the burst", "rate", func(h *hurt) {
		i, r := h.find(func(r *history.Record) bool { return r.Key == "s/0" && r.Outcome == history.OK })
		for range 8 {
			h.insert(i, *r)
		}
	}},
	{"a token vanishes", "rate", func(h *hurt) {
		_, r := h.own(func(b, r *history.Record) bool { return r.Outcome == history.OK && b.Bucket.Left > 0 })
		r.Bucket.Left, r.Bucket.Tokens = 0, 0
	}},
	{"a take is refused although there are tokens", "rate", func(h *hurt) {
		b, r := h.own(func(b, r *history.Record) bool { return r.Outcome == history.Refused && b.Bucket.Left > 0 })
		r.Bucket.Tokens = b.Bucket.Left
	}},
	{"a bucket has more than its burst", "rate", func(h *hurt) {
		_, r := h.own(func(_, r *history.Record) bool { return r.Outcome == history.OK })
		r.Bucket.Left = r.Bucket.Burst
	}},
	{"tokens come too soon", "rate", func(h *hurt) {
		b, r := h.own(func(b, r *history.Record) bool {
			return r.Outcome == history.OK && b.Bucket.Left == 0 && r.Bucket.Tokens < 3
		})
		r.Call, r.Return = b.Return+1, b.Return+2
		r.Bucket.Left = r.Bucket.Burst - r.Bucket.Tokens
	}},
}
