package mvcc

import (
	"bytes"
	"math"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/text/match"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// The limits of one page of List or KeyHistory.
const (
	maxExaminedKeys = 100_000
	maxBrowsedBytes = 4 << 20
)

// listing collects a page of List.
type listing struct {
	Snapshot
	q               *queryv1.ListKeys
	text            match.Text
	result          *queryv1.ListKeysResult
	examined, bytes int
}

// List returns a page of the current keys with a prefix. It skips the keys in a folder, and reads only
// the values of the keys that it returns. The snapshot's Reader must be a Skimmer.
func (s Snapshot) List(q *queryv1.ListKeys) *queryv1.ListKeysResult {
	l := &listing{Snapshot: s, q: q, text: match.New(q.GetContains()), result: &queryv1.ListKeysResult{}}
	ranges := q.GetVisible().GetNames()
	if q.GetVisible() == nil {
		ranges = []*logv1.KeyRange{{RangeEnd: fromKey}}
	}
	prefix := latestKey(s.ns, q.GetPrefix())
	from := slices.MaxFunc([][]byte{prefix, latestKey(s.ns, q.GetFrom())}, bytes.Compare)
	for _, visible := range ranges {
		within := spanOf(visible.GetKey(), visible.GetRangeEnd())
		first, end := within.latest(s.ns)
		if within.single {
			end = append(bytes.Clone(first), 0)
		}
		from, end = slices.MaxFunc([][]byte{from, first}, bytes.Compare), slices.MinFunc([][]byte{end, keys.After(prefix)}, bytes.Compare)
		for l.result.Next == nil && bytes.Compare(from, end) < 0 {
			from = l.walk(from, end)
		}
	}
	return l.result
}

// walk adds the keys up to the next folder, and that folder. It returns where to continue.
func (l *listing) walk(from, end []byte) (next []byte) {
	next = end
	prefix, delimiter := len(l.q.GetPrefix()), l.q.GetDelimiter()
	l.r.(Skimmer).WalkLazily(from, end, func(at []byte, record func() []byte) bool {
		key := at[keys.HeaderLen:]
		if l.full() {
			l.result.Next = bytes.Clone(key)
			return false
		}
		if l.examined++; !l.text.In(key[prefix:]) {
			return true
		}
		if i := bytes.Index(key[prefix:], delimiter); i >= 0 && len(delimiter) > 0 {
			folder := bytes.Clone(key[:prefix+i+len(delimiter)])
			l.result.Folders, next = append(l.result.Folders, folder), keys.After(latestKey(l.ns, folder))
			return false
		}
		read := record()
		if read == nil {
			return false
		}
		l.bytes += len(read)
		l.result.Keys = append(l.result.Keys, mustLatest(read).preview(bytes.Clone(key), l.q.GetValueLimit()))
		return true
	})
	return next
}

func (l *listing) full() bool {
	return len(l.result.Folders)+len(l.result.Keys) >= max(1, int(l.q.GetLimit())) || l.examined >= maxExaminedKeys || l.bytes >= maxBrowsedBytes
}

// preview returns the version with a copy of the beginning of its value.
func (v version) preview(key []byte, limit int32) *queryv1.KeyVersion {
	size := len(v.value)
	v.value = match.Preview(v.value, int(limit))
	return &queryv1.KeyVersion{Kv: v.keyValue(key), ValueSize: int64(size)}
}

// KeyHistory returns a page of the versions and deletions of a key, newest first.
func (s Snapshot) KeyHistory(q *queryv1.GetKeyHistory) *queryv1.GetKeyHistoryResult {
	key, before, read := q.GetKey(), q.GetBeforeRevision(), 0
	if before <= 0 {
		before = math.MaxInt64
	}
	result := &queryv1.GetKeyHistoryResult{CompactedRevision: s.Compacted()}
	add := func(v *queryv1.KeyVersion) bool {
		if v.GetKv().GetModRevision() >= before {
			return true
		}
		if result.More = len(result.Versions) >= max(1, int(q.GetLimit())) || read >= maxBrowsedBytes; !result.More {
			result.Versions, read = append(result.Versions, v), read+int(v.GetValueSize())
		}
		return !result.More
	}
	// A version that ended at another revision than that of the next one was deleted.
	var following int64
	if record := s.r.Get(latestKey(s.ns, key)); record != nil {
		latest := mustLatest(record)
		following = latest.mod
		add(latest.preview(key, q.GetValueLimit()))
	}
	_, end := span{from: key, single: true}.history(s.ns)
	s.r.Walk(historyKey(s.ns, key, before-1), end, func(_, record []byte) bool {
		ended, v := mustEnded(record)
		if ended <= result.CompactedRevision { // its removal is pending
			return false
		}
		deleted := ended != following
		following = v.mod
		if deleted && !add(&queryv1.KeyVersion{Kv: &logv1.KeyValue{Key: key, ModRevision: ended}, Deleted: true}) {
			return false
		}
		return add(v.preview(key, q.GetValueLimit()))
	})
	return result
}
