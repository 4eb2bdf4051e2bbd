package budget

import (
	"sync/atomic"
	"time"
)

// Budget counts the bytes of one part of a Node. It never blocks, and is safe for concurrent use.
type Budget struct {
	most int64
	used atomic.Int64
	// rejected is when a claim last failed, in Unix nanoseconds.
	rejected atomic.Int64
	shares   shares
}

// level is how far a kind of claim may fill a budget, in eighths of its size.
type level int64

const (
	// borrowed is for what another part has no memory left for.
	borrowed level = 7
	// kept is for the connections that sessions depend on. The rest of the reserve is left for their streams.
	kept level = 9
	// reserve is the end of the namespaces' reserve.
	reserve level = 10
	// Only renewals and releases go further, and the small ones furthest.
	largeHolder, holder level = 11, 12
)

// within claims bytes if the budget then is at most at a level.
func (b *Budget) within(bytes int, most level) (Claim, bool) {
	if b.used.Add(int64(bytes)) <= b.most/8*int64(most) {
		return Claim{budget: b, bytes: bytes}, true
	}
	b.Release(bytes)
	return Claim{}, false
}

// ReserveHolder claims bytes for a renewal or a release. Only other such calls can take its memory.
func (b *Budget) ReserveHolder(bytes int) (Claim, bool) {
	if bytes > 2*RequestBytes {
		return b.within(bytes, largeHolder)
	}
	return b.within(bytes, holder)
}

// Force claims bytes, even if they exceed the budget.
func (b *Budget) Force(bytes int) Claim {
	b.used.Add(int64(bytes))
	return Claim{budget: b, bytes: bytes}
}

// Release releases the bytes of many claims at once. See Claim.ReleaseShare.
func (b *Budget) Release(bytes int) { b.used.Add(-int64(bytes)) }

// Fits reports whether so many more bytes are within the budget.
func (b *Budget) Fits(bytes int) bool { return b.used.Load()+int64(bytes) <= b.most }

// Size returns the size of the budget, without its reserves.
func (b *Budget) Size() int { return int(min(b.most, 1<<31-1)) }

// rejecting reports whether a claim has failed recently.
func (b *Budget) rejecting() bool { return time.Since(time.Unix(0, b.rejected.Load())) < stallTime }
