package store

import (
	"hash/maphash"
	"sync"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// HeadBytes is how much of a large value View.WalkHeads returns. It covers the fields that precede a
// user's value in a record of keys.Latest.
const HeadBytes = 41

// heads caches the first bytes of the large records of keys.Latest, whose values Pebble keeps in
// separate files. A list of keys with their revisions then reads no value. Every commit adds the
// records that it writes, so the cache is complete unless it is full or the node has restarted.
//
// It is asked only about keys that have a large value in the reader's snapshot, so deleting a record or
// replacing it by a small one need not update it. The order of steps is that of recent. It is safe for
// concurrent use.
type heads struct {
	seed   maphash.Seed
	shards [recentShards]struct {
		mu      sync.Mutex // protects records
		records ring
	}
}

// newHeads returns a cache for the given number of bytes.
func newHeads(bytes int) *heads {
	h := &heads{seed: maphash.MakeSeed()}
	for i := range h.shards {
		h.shards[i].records.segmentBytes = min(bytes/recentShards/ringSegments, maxSegmentBytes)
	}
	return h
}

// keptInHeads reports whether the head of a record with a value of that size is cached.
func keptInHeads(key string, size int) bool {
	return size >= separateBytes && keys.Table(key[keys.HeaderLen-1]) == keys.Latest
}

// lock locks the shard of a key. It returns the shard's records and the key's hash within them.
func (h *heads) lock(key string) (*ring, uint32, *sync.Mutex) {
	hash := maphash.String(h.seed, key)
	s := &h.shards[hash%recentShards]
	s.mu.Lock()
	return &s.records, uint32(hash >> 32), &s.mu
}

// get copies the head of a record as of a commit to dst, and reports whether it is known.
func (h *heads) get(dst *[HeadBytes]byte, key string, at uint64) bool {
	records, hash, mu := h.lock(key)
	defer mu.Unlock()
	s := records.use(hash, key)
	if s == nil || s.since() > at {
		return false
	}
	copy(dst[:], s.bytes())
	return true
}

// put adds a record that the next commit writes.
func (h *heads) put(key string, value []byte, commit uint64) {
	if !keptInHeads(key, len(value)) {
		return
	}
	records, hash, mu := h.lock(key)
	defer mu.Unlock()
	records.set(hash, key, value[:HeadBytes], commit)
}

// offer adds a large record read as of a commit, unless there may be a newer version: that one would
// be in the cache, or have been dropped from it.
func (h *heads) offer(key string, value []byte, at uint64) {
	records, hash, mu := h.lock(key)
	defer mu.Unlock()
	if records.find(hash) == nil && records.dropped <= at {
		records.set(hash, key, value[:HeadBytes], at)
	}
}
