// Package budget limits what clients have in progress together, so that overload is refused
// early instead of filling the memory.
package budget

import "sync/atomic"

// Budget counts the requests, or events, of one kind that are in progress, and their bytes.
// It never blocks, and is safe for concurrent use. Reserve and Release accept a nil Budget,
// which has no limit.
type Budget struct {
	most, mostBytes int64

	open, bytes atomic.Int64
	shares      shares
}

// New makes a budget for at most most requests with mostBytes bytes together.
func New(most, mostBytes int64) *Budget { return &Budget{most: most, mostBytes: mostBytes} }

// Reserve reserves count requests with bytes bytes, all or none, and reports whether they
// fit. If nothing else is in progress, any size fits.
func (b *Budget) Reserve(count, bytes int) bool {
	if b == nil {
		return true
	}
	open, size := b.open.Add(int64(count)), b.bytes.Add(int64(bytes))
	if open == int64(count) || open <= b.most && size <= b.mostBytes {
		return true
	}
	b.Release(count, bytes)
	return false
}

// Force reserves count requests with bytes bytes, even if they exceed the budget.
func (b *Budget) Force(count, bytes int) { b.Release(-count, -bytes) }

// Release releases what Reserve or Force reserved.
func (b *Budget) Release(count, bytes int) {
	if b != nil {
		b.open.Add(-int64(count))
		b.bytes.Add(-int64(bytes))
	}
}

// Fits reports whether Reserve would accept one more request with so many bytes.
func (b *Budget) Fits(bytes int) bool {
	open := b.open.Load()
	return open <= 0 || open < b.most && b.bytes.Load()+int64(bytes) <= b.mostBytes
}

// Used returns what is in progress.
func (b *Budget) Used() (open, bytes int64) { return b.open.Load(), b.bytes.Load() }
