package mvcc

import (
	"bytes"
	"sync"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

const (
	// keptCounts is how many counts a Counts remembers.
	keptCounts = 128
	// minKeptCount is the smallest count that is worth remembering.
	minKeptCount = 64
	// maxCountBytes is the largest size of the two bounds of a remembered count.
	maxCountBytes = 4 << 10
)

// Counts remembers how many keys the ranges of recent pages had, so that a paged list with
// counts takes linear time: a later page subtracts the keys since an earlier one, instead of
// counting the rest of the range. The pages between them may be read from other replicas.
//
// A Counts belongs to one shard and is safe for concurrent use. The zero value is empty.
type Counts struct {
	mu     sync.Mutex // protects the fields below
	counts [keptCounts]count
	oldest int // index in counts
}

// list identifies the ranges of the pages of one list, whose keys never change.
type list struct {
	ns          keys.Namespace
	restoration uint64
	revision    int64
	end         string
}

// count is the number of keys of a list from a key on.
type count struct {
	list
	from []byte
	keys int64
}

// Range is Snapshot.Range for committed state. restoration identifies the last restore of the
// namespace, because a restore replaces the keys of earlier revisions.
func (c *Counts) Range(s Snapshot, restoration uint64, q *logv1.Range, current int64) (*logv1.RangeResult, *logv1.Refusal) {
	if !countedPage(q) {
		return s.Range(q, current)
	}
	uncounted := q.CloneVT()
	uncounted.Uncounted = true
	result, refusal := s.Range(uncounted, current)
	if !result.GetMore() { // it has counted all keys
		return result, refusal
	}
	l := list{ns: s.ns, restoration: restoration, revision: q.GetRevision(), end: string(q.GetRangeEnd())}
	if l.revision <= 0 {
		l.revision = current
	}
	between := func(from, end []byte) int64 { return s.countAt(spanOf(from, end), l.revision, l.revision == current) }
	// An import changes the keys of the revision before the first watchable one.
	constant := l.revision >= s.Watchable()
	switch earlier, ok := c.before(l, q.GetKey()); {
	case !ok || !constant:
		result.Count = between(q.GetKey(), q.GetRangeEnd())
	case bytes.Equal(earlier.from, q.GetKey()):
		result.Count = earlier.keys
		return result, nil
	default:
		result.Count = earlier.keys - between(earlier.from, q.GetKey())
	}
	if constant && result.Count >= minKeptCount && s.r.Err() == nil {
		c.add(count{list: l, from: bytes.Clone(q.GetKey()), keys: result.Count})
	}
	return result, nil
}

// countedPage reports whether a query is for the first keys of a range and the count of all,
// and has bounds that a count can keep.
func countedPage(q *logv1.Range) bool {
	return len(q.GetKey()) > 0 && len(q.GetRangeEnd()) > 0 && len(q.GetKey())+len(q.GetRangeEnd()) <= maxCountBytes &&
		(q.GetLimit() > 0 || q.GetLimitBytes() > 0) && inKeyOrder(q) && !q.GetUncounted() && !q.GetCountOnly()
}

// before returns the count of a list that begins closest to a key, but not after it.
func (c *Counts) before(l list, key []byte) (closest count, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.counts {
		if n := &c.counts[i]; n.list == l && bytes.Compare(n.from, key) <= 0 && bytes.Compare(n.from, closest.from) > 0 {
			closest, ok = *n, true
		}
	}
	return closest, ok
}

func (c *Counts) add(n count) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[c.oldest], c.oldest = n, (c.oldest+1)%keptCounts
}
