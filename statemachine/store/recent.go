package store

import (
	"hash/maphash"
	"math"
	"slices"
	"sync"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// DefaultRecentBytes is how many bytes of recently used records a DB keeps in memory by
// default.
const DefaultRecentBytes = 32 << 20

// headsPart is the divisor of those bytes that gives the size of the cache of heads.
const headsPart = 4

const recentShards = 16

// newest is later than every commit.
const newest = math.MaxUint64

// recent caches recently written and read records as of the last commit, because writes
// need the version that they replace, reads return to the same keys, and Pebble takes
// ten times as long to find them. Each record has the commit since which it is valid,
// so readers of older moments can use the cache too. It is safe for concurrent use, but
// only the apply goroutine may call put and forget.
//
// The order of steps keeps readers correct. A commit first updates recent, then Pebble,
// then the number of the last commit. A view first reads that number, then opens
// Pebble's snapshot. So whatever a view finds here is also in its snapshot, and it
// finds nothing newer than that number here.
type recent struct {
	seed   maphash.Seed
	shards [recentShards]recentShard
}

type recentShard struct {
	mu      sync.Mutex // protects what follows
	records ring
	// written is the last commit that changed a record of the shard, kept or not.
	written uint64
}

// newRecent returns a cache for the given number of bytes.
func newRecent(bytes int) *recent {
	r := &recent{seed: maphash.MakeSeed()}
	for i := range r.shards {
		r.shards[i].records.segmentBytes = min(bytes/recentShards/ringSegments, maxSegmentBytes)
	}
	return r
}

// keptInRecent reports whether records of a key's table are cached. Others are not read
// one by one, or are in memory anyway.
func keptInRecent(key string) bool {
	switch keys.Table(key[keys.HeaderLen-1]) {
	case keys.Latest, keys.Meta, keys.Queue, keys.Counter, keys.DedupeResults:
		return true
	}
	return usedOnce(key)
}

// usedOnce reports whether a key is of a cached table whose keys are seldom read after their deletion.
func usedOnce(key string) bool {
	switch keys.Table(key[keys.HeaderLen-1]) {
	case keys.Job, keys.JobBody, keys.JobDedup, keys.Ticket, keys.DedupeClient, keys.DedupeLarge:
		return true
	}
	return false
}

// shard returns the shard of a key, and the key's hash within it.
func (r *recent) shard(key string) (*recentShard, uint32) {
	hash := maphash.String(r.seed, key)
	return &r.shards[hash%recentShards], uint32(hash >> 32)
}

// get returns a record as of a commit, if that is known. A known nil means that there
// is no record.
func (r *recent) get(key string, at uint64) (value []byte, known bool) {
	s, hash := r.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	value, since, known := s.records.get(hash, key)
	return value, known && since <= at
}

// mayLack reports whether a commit may have changed a record that get does not know.
func (r *recent) mayLack(key string, commit uint64) bool {
	if !keptInRecent(key) || usedOnce(key) {
		return true
	}
	s, _ := r.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.records.dropped >= commit
}

// put adds a record that the next commit writes.
func (r *recent) put(key string, value []byte, commit uint64) {
	if !keptInRecent(key) {
		return
	}
	s, hash := r.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.written = commit
	switch {
	case value == nil && usedOnce(key):
		s.records.remove(hash) // as an absent record, it would count as used, and displace others
	case keptInHeads(key, len(value)):
		s.records.remove(hash) // a large value displaces many records, so it enters only when it is read
		s.records.dropped = commit
	default:
		s.records.set(hash, key, value, commit)
	}
}

// offer adds a record read as of a commit, unless there may be a newer version.
func (r *recent) offer(key string, value []byte, at uint64) {
	s, hash := r.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.written <= at {
		s.records.set(hash, key, value, at)
	}
}

// forget empties the cache for a commit that deletes ranges, which may have too many
// records to list. It ignores ranges of tables that are not cached.
func (r *recent) forget(ranges []keyRange, commit uint64) {
	if !slices.ContainsFunc(ranges, keyRange.hasKept) {
		return
	}
	for i := range r.shards {
		s := &r.shards[i]
		s.mu.Lock()
		s.records.clear()
		s.written, s.records.dropped = commit, commit
		s.mu.Unlock()
	}
}

// hasKept reports whether a range may have records of cached tables.
func (r keyRange) hasKept() bool {
	one := len(r.from) >= keys.HeaderLen && r.to <= string(keys.After([]byte(r.from[:keys.HeaderLen])))
	return !one || keptInRecent(r.from)
}
