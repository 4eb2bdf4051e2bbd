package statemachine

import (
	"slices"

	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/statemachine/feed"
	"github.com/conclavehq/conclave/statemachine/mvcc"
)

// streamBytes is the size from which a range delete does not hold its keys in memory. It affects
// neither the state nor the result.
const streamBytes = 8 << 20

// DropKeys is DeleteKeys with bounded memory. A large delete has no events, so the watchers of
// its range read this commit from the history.
func (t *tx) DropKeys(key, rangeEnd []byte) int64 {
	limit := streamBytes
	if t.batch.Overfull() {
		limit = mvcc.LargeBytes
	}
	events, deleted := t.kv.DeleteLarge(t.pendingRevision(), t.number, key, rangeEnd, limit)
	if deleted == 0 {
		return 0
	}
	t.NextRevision()
	for _, event := range events {
		t.emitKV(event)
	}
	if events == nil {
		t.omit(deleted, key, rangeEnd)
	}
	return deleted
}

// DropEach deletes keys, which must ascend, with bounded memory for their values. Past streamBytes
// it has no events, as for DropKeys.
func (t *tx) DropEach(keys [][]byte) (deleted int64) {
	for size := 0; len(keys) > 0 && size <= streamBytes; keys = keys[1:] {
		for _, previous := range t.DeleteKeys(keys[0], nil) {
			size += previous.SizeVT()
			deleted++
		}
	}
	if len(keys) == 0 {
		return deleted
	}
	streamed := t.kv.DeleteEach(t.pendingRevision(), t.number, keys)
	t.omit(streamed, keys[0], slices.Concat(keys[len(keys)-1], []byte{0}))
	return deleted + streamed
}

// omit accounts for changes in a range that have no events. rangeEnd must not be empty.
func (t *tx) omit(changes int64, key, rangeEnd []byte) {
	t.number += uint32(changes)
	t.ns.omitted = append(t.ns.omitted, feed.KV(uint32(t.ns.id), key, rangeEnd))
}

// KeysExceed reports whether the keys and values in a range have more than limit bytes.
func (t *tx) KeysExceed(key, rangeEnd []byte, limit int) bool {
	return t.kv.Exceeds(key, rangeEnd, limit)
}

// pendingRevision returns the command's revision without taking it.
func (t *tx) pendingRevision() int64 {
	if t.taken {
		return t.revision
	}
	return max(t.revision, t.first) + 1
}

// BeginCompaction makes the history before a revision unreadable, and removes a part of it.
func (t *tx) BeginCompaction(rev core.Revision, limit int) (removed int64, more bool) {
	t.dropTimes(int64(rev))
	return t.kv.BeginCompaction(int64(rev), limit)
}

// Sweep removes the next part of the compacted history.
func (t *tx) Sweep(limit int) bool { return t.kv.Sweep(limit) }
