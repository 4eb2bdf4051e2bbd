package budget

import (
	"sync/atomic"
	"time"
)

// maxDiscount is how often the bound of a message may be halved.
const maxDiscount = 12

// Estimate decides how much memory to hold for a kind of message that can neither be measured in advance nor be
// repeated, such as the result of a write. That is its bound at first. Each smaller message that others have
// waited behind halves it, but not below the largest recent message. Both effects fade within seconds.
//
// The zero value is ready. It is safe for concurrent use; a lost update only delays its adjustment.
type Estimate struct {
	discount, largest atomic.Int64
	// faded is when the two were last reduced, in Unix seconds.
	faded atomic.Int64
}

// Cost returns the memory to hold for a message that costs at most bound.
func (e *Estimate) Cost(bound int) int {
	now, faded := time.Now().Unix(), e.faded.Load()
	if now != faded && e.faded.CompareAndSwap(faded, now) {
		age := max(now-faded, 1)
		e.discount.Store(max(e.discount.Load()-age, 0))
		e.largest.Store(e.largest.Load() >> age)
	}
	return min(bound, max(bound>>e.discount.Load(), int(e.largest.Load())))
}

// Observe records the actual cost of a message, before its memory is released. delayed is set if the caller
// has messages that did not fit beside it.
func (n *Node) Observe(e *Estimate, bound, cost int, delayed bool) {
	switch discount := e.discount.Load(); {
	case !Free(cost) && cost > e.Cost(bound):
		e.discount.Store(0)
	case discount < maxDiscount && (delayed || n.contended()):
		e.discount.Store(discount + 1)
	}
	if int64(cost) > e.largest.Load() {
		e.largest.Store(int64(cost))
	}
}
