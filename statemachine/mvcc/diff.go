package mvcc

import (
	"bytes"
	"math"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// The limits of one page of Diff, which a revert writes in one transaction. Only a page with a single
// key can exceed maxDiffBytes.
const (
	maxDiffKeys  = 500
	maxDiffBytes = 1 << 20
)

// Diff returns a page of the keys with a prefix that differ from their state at a readable revision,
// and where the next page begins, nil after the last one. The page begins at from.
func (s Snapshot) Diff(prefix, from []byte, revision int64) (diffs []*queryv1.KeyDiff, next []byte) {
	sp := span{from: slices.MaxFunc([][]byte{prefix, from}, bytes.Compare), to: keys.After(prefix)}
	if sp.empty() {
		return nil, nil
	}
	candidates, next := s.maybeChanged(sp, revision)
	size, read := 0, 0
	for _, key := range candidates {
		if len(diffs) == maxDiffKeys || read >= maxBrowsedBytes {
			return diffs, key
		}
		diff, n := s.diffKey(key, revision)
		if read += n; diff == nil {
			continue
		}
		if size += diff.SizeVT(); size > maxDiffBytes && len(diffs) > 0 {
			return diffs, key
		}
		diffs = append(diffs, diff)
	}
	return diffs, next
}

// maybeChanged returns the first keys in a span that have a history or were written after a revision,
// and the first key that it has not examined, if there is one. It reads no large values.
func (s Snapshot) maybeChanged(sp span, revision int64) (found [][]byte, next []byte) {
	count, size := 0, 0
	full := func() bool { return count == maxDiffKeys || size >= maxDiffBytes }
	add := func(key []byte) { found, count, size = append(found, bytes.Clone(key)), count+1, size+len(key) }
	for key := range s.endedByKey(sp, math.MaxInt64) { // yields each key once
		if full() {
			next = bytes.Clone(key)
			sp.to = next
			break
		}
		add(key)
	}
	count, size = 0, 0
	examined := 0
	s.withoutValues().walkLatest(sp, func(key []byte, v version) bool {
		if examined++; full() || examined > maxExaminedKeys {
			next = bytes.Clone(key)
			return false
		}
		if v.mod > revision {
			add(key)
		}
		return true
	})
	found = slices.DeleteFunc(found, func(key []byte) bool { return next != nil && bytes.Compare(key, next) >= 0 })
	slices.SortFunc(found, bytes.Compare)
	return slices.CompactFunc(found, bytes.Equal), next
}

// diffKey returns nil if a key is as it was at a revision. read is the size of the values that it read.
func (s Snapshot) diffKey(key []byte, revision int64) (_ *queryv1.KeyDiff, read int) {
	var last life
	if record := s.r.Get(latestKey(s.ns, key)); record != nil {
		last.version = mustLatest(record)
	} else {
		last = s.endedUpTo(key, math.MaxInt64)
	}
	if read = len(last.value); max(last.mod, last.end) <= revision {
		return nil, read
	}
	old := last
	if last.mod > revision {
		old = s.endedUpTo(key, revision)
		read += len(old.value)
	}
	existed, exists := old.validAt(revision), last.end == 0
	if existed == exists && (!exists || old.lease == last.lease && bytes.Equal(old.value, last.value)) {
		return nil, read
	}
	last.value = nil
	diff := &queryv1.KeyDiff{Key: key, Last: last.keyValue(nil), FirstChange: last.create, Deleted: last.end}
	if existed {
		diff.Old, diff.FirstChange = old.keyValue(nil), old.end
	}
	return diff, read
}

// endedUpTo returns a key's newest ended version that was written at or before a revision, the zero
// life if there is none.
func (s Snapshot) endedUpTo(key []byte, revision int64) (found life) {
	_, end := span{from: key, single: true}.history(s.ns)
	s.r.Walk(historyKey(s.ns, key, revision), end, func(_, record []byte) bool {
		found.end, found.version = mustEnded(record)
		found.value = bytes.Clone(found.value)
		return false
	})
	return found
}
