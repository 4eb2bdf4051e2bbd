package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// findLatest finds, for each grant, the latest call of a request that was granted no later.
// Whoever had a share already, or became the writer, may pass others, who wait for it, too.
func (m *shared) findLatest(b *book) {
	m.latest = make([]time.Duration, len(m.parts))
	for n, p := range m.parts {
		if n > 0 {
			m.latest[n] = m.latest[n-1]
		}
		if r := &b.records[p.granted]; r.Kind == history.LocksTaken && !m.has(b, r) {
			m.latest[n] = max(m.latest[n], r.Call)
		}
	}
}

// has tells whether the session of a request may have had another hold of the mutex.
func (m *shared) has(b *book, r *history.Record) bool {
	return slices.ContainsFunc(m.of[r.Lease], func(p *part) bool {
		return b.records[p.granted].Call < r.Call && (p.ended < 0 || b.records[p.ended].Return > r.Call)
	})
}

// heldAlready judges a request that was refused because its session had a mutex already.
func (h *holds) heldAlready(i int) {
	r := &h.book.records[i]
	h.checked(i)
	if !h.unsure[r.Lease] && !slices.ContainsFunc(r.Locks, func(lock history.Lock) bool {
		m := h.mutexes[name{history.LocksTaken, r.Namespace, lock.Name}]
		return m != nil && m.has(h.book, r)
	}) {
		h.violation([]int{i}, "the session %d was told that it has what it had let go", r.Lease)
	}
}

// line judges a look at who has a mutex and who waits.
func (h *holds) line(i int) {
	r := &h.book.records[i]
	m := h.mutexes[name{history.LocksTaken, r.Namespace, r.Key}]
	if r.Outcome != history.OK || m == nil {
		return
	}
	h.checked(i)
	used, alone, upgradable := int64(0), false, false
	for _, lock := range r.Locks {
		used, alone = used+lock.Units, alone || lock.Units == 0
		upgradable = upgradable || h.mayUpgrade(lock)
		h.holder(i, lock)
	}
	if alone && len(r.Locks) > 1 {
		h.violation([]int{i}, "%q has a holder that is alone and another one", r.Key)
	}
	upgrades := slices.ContainsFunc(r.Values, func(purpose string) bool {
		q, ok := h.asked[purpose]
		return !ok || h.book.records[q].Outcome == history.OK && h.book.records[q].Return <= r.Return // it may have its share
	})
	for n, purpose := range r.Values {
		q, ok := h.asked[purpose]
		if !ok {
			continue
		}
		// Who waits for several mutexes moves from line to line.
		ask := &h.book.records[q]
		if ask.Outcome != history.OK || len(ask.Locks) > 1 || ask.Return <= r.Return {
			continue
		}
		h.passed(i, q, m)
		lock := ask.Locks[0]
		room := !alone && (lock.Units > 0 || used == 0) && (lock.Room == 0 || used+lock.Units <= lock.Room)
		if n == 0 && room && !upgrades && !(lock.Upgradable && upgradable) && r.Left == 0 {
			h.violation([]int{i, q}, "the first in line of %q waited although there was room", r.Key)
		}
	}
}

// mayUpgrade tells whether somebody who was seen with a share may be its upgradable reader.
func (h *holds) mayUpgrade(seen history.Lock) bool {
	q, ok := h.asked[seen.By]
	return !ok || slices.ContainsFunc(h.book.records[q].Locks, func(lock history.Lock) bool { return lock.Upgradable && lock.Name == seen.Name })
}

// holder judges a hold that was seen, by the request that it came from.
func (h *holds) holder(i int, lock history.Lock) {
	q, ok := h.asked[lock.By]
	if !ok || lock.Token == 0 {
		return
	}
	switch ask := &h.book.records[q]; {
	case ask.Outcome == history.Refused:
		h.violation([]int{i, q}, "a request that was refused has %q; the reason was %s", lock.Name, ask.Reason)
	case ask.Outcome == history.OK && lock.Token < ask.Locks[0].Token:
		h.violation([]int{i, q}, "a request had %q before all that it was for", lock.Name)
	}
}

// passed demands that nobody who came after a look was granted the mutex before somebody
// who was seen in its line.
func (h *holds) passed(look, waited int, m *shared) {
	token := h.book.records[waited].Locks[0].Token
	n, _ := slices.BinarySearchFunc(m.parts, token, func(p *part, token int64) int { return cmp.Compare(p.Token, token) })
	if n > 0 && m.latest[n-1] > h.book.records[look].Return {
		h.violation([]int{look, waited}, "somebody who came later got %q before the token %d", m.parts[0].Name, token)
	}
}
