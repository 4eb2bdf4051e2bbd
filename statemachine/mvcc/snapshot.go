package mvcc

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/format/kvpage"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Reader reads an ordered set of records at one moment, such as a store.View.
type Reader interface {
	// Get returns a record's value, nil if there is none. It stays valid.
	Get(key []byte) []byte
	// Walk calls visit for the records in [from, to) in key order until it returns
	// false. Keys and values are only valid until visit returns.
	Walk(from, to []byte, visit func(key, value []byte) bool)
	// Err returns the error of a failed read, after which Get and Walk may miss
	// records.
	Err() error
}

// Skimmer is a Reader that can skip large values, such as a store.View.
type Skimmer interface {
	Reader
	// WalkHeads is Walk, but it may cut a record of keys.Latest short within the user's value.
	WalkHeads(from, to []byte, visit func(key, head []byte) bool)
	// WalkLazily is Walk, but reads a value only if visit calls value. That returns nil if the read fails.
	WalkLazily(from, to []byte, visit func(key []byte, value func() []byte) bool)
	// Count returns the number of records in [from, to).
	Count(from, to []byte) int64
}

// Snapshot reads the keys of a namespace. Its methods panic if a record does not
// decode, because the state is damaged.
type Snapshot struct {
	r  Reader
	ns keys.Namespace
	// skimmer is set if the values of current versions are not needed, and r can skip them.
	skimmer Skimmer
	// page is set if Range may encode its keys.
	page *kvpage.Page
}

// Encoding returns a snapshot whose Range adds the keys to a page instead of returning them, unless
// it must sort them.
func (s Snapshot) Encoding(page *kvpage.Page) Snapshot {
	s.page = page
	return s
}

// withoutValues returns a snapshot whose walks may yield truncated values.
func (s Snapshot) withoutValues() Snapshot {
	s.skimmer, _ = s.r.(Skimmer)
	return s
}

// Read returns the keys of a namespace in r.
func Read(r Reader, ns keys.Namespace) Snapshot { return Snapshot{r: r, ns: ns} }

// Current returns the current version of a key, nil if there is none. The result keeps
// key.
func (s Snapshot) Current(key []byte) *logv1.KeyValue {
	record := s.r.Get(latestKey(s.ns, key))
	if record == nil {
		return nil
	}
	return mustLatest(record).keyValue(key)
}

// Compacted returns the oldest readable revision, -1 if there was no compaction.
func (s Snapshot) Compacted() int64 {
	record := s.r.Get(compactedKey(s.ns))
	if record == nil {
		return -1
	}
	return mustRevision(record)
}

// LeaseKeys returns the keys that are attached to a lease, in order.
func (s Snapshot) LeaseKeys(lease int64) (attached [][]byte) {
	prefix := leaseKeysPrefix(s.ns, lease)
	s.r.Walk(prefix, keys.After(prefix), func(key, _ []byte) bool {
		attached = append(attached, bytes.Clone(key[len(prefix):]))
		return true
	})
	return attached
}

// versionAt returns the version of a key that was valid at a revision; present means
// that the revision is the current one.
func (s Snapshot) versionAt(key []byte, revision int64, present bool) (v version, found bool) {
	if record := s.r.Get(latestKey(s.ns, key)); record != nil {
		if v = mustLatest(record); v.mod <= revision {
			return v, true
		}
	}
	if present {
		return v, false
	}
	_, end := span{from: key, single: true}.history(s.ns)
	s.r.Walk(historyKey(s.ns, key, revision), end, func(_, record []byte) bool {
		var ended int64
		ended, v = mustEnded(record)
		if found = revision < ended; found {
			v.value = bytes.Clone(v.value)
		}
		return false
	})
	return v, found
}

func compactedKey(ns keys.Namespace) []byte {
	return keys.U8(keys.Prefix(ns, keys.Meta), metaCompacted)
}

func watchableKey(ns keys.Namespace) []byte {
	return keys.U8(keys.Prefix(ns, keys.Meta), metaWatchable)
}

// mustRevision reads a record of keys.Meta.
func mustRevision(record []byte) int64 {
	f := fields{rest: record}
	f.format()
	revision := f.uvarint()
	check(f.err)
	return revision
}

func encodeRevision(revision int64) []byte {
	return binary.AppendUvarint([]byte{formatV1}, uint64(revision))
}

func mustLatest(record []byte) version {
	v, err := decodeLatest(record)
	check(err)
	return v
}

func mustEnded(record []byte) (int64, version) {
	end, v, err := decodeEnded(record)
	check(err)
	return end, v
}

func mustChange(record []byte) change {
	c, err := decodeChange(record)
	check(err)
	return c
}

// check panics if the state is damaged, because the replica would diverge.
func check(err error) {
	if err != nil {
		panic(fmt.Sprintf("mvcc: damaged state: %v", err))
	}
}
