package mvcc

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/conclavehq/conclave/internal/format/kvpage"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// selection collects the result of a range read from versions in key order. In any
// requested order, it holds about twice the query's limits at most.
type selection struct {
	q *logv1.Range
	// compare is nil if the result is sorted by key.
	compare func(a, b *logv1.KeyValue) int
	descend bool

	count int64
	kvs   []*logv1.KeyValue
	bytes int64 // of kvs, as the query's limit counts them
	// full is set when no later key can be in the result.
	full bool
	// slab and keys are allocated for the next results.
	slab []logv1.KeyValue
	keys []byte
	// page receives the keys instead of kvs, if it is set.
	page *kvpage.Page
}

// newSelection returns an empty selection. It uses page, which may be nil, if no sorting is needed.
func newSelection(q *logv1.Range, page *kvpage.Page) *selection {
	if !inKeyOrder(q) {
		page = nil
	}
	return &selection{
		q: q, page: page, compare: comparison(q.GetSortTarget()),
		descend: q.GetSortOrder() == logv1.SortOrder_SORT_ORDER_DESCEND,
	}
}

// inKeyOrder reports whether a query returns its keys in ascending order.
func inKeyOrder(q *logv1.Range) bool {
	return comparison(q.GetSortTarget()) == nil && q.GetSortOrder() != logv1.SortOrder_SORT_ORDER_DESCEND
}

// add counts a version and keeps a copy if the result may need it. It reports whether
// more keys must be read.
//
// A transaction returns the count even if the query is uncounted, so the key at which
// such a read of the current revision stops must not change.
func (sel *selection) add(key []byte, v version) bool {
	q := sel.q
	sel.count++
	if sel.full || !matches(q, v) {
		return true
	}
	if !needsValues(q) {
		v.value = nil
	}
	if sel.page != nil {
		sel.encode(key, v)
		return !sel.full || !q.GetUncounted()
	}
	kv := sel.keep(key, v)
	sel.kvs, sel.bytes = append(sel.kvs, kv), sel.bytes+sel.size(kv)
	switch {
	case sel.compare == nil && !sel.descend:
		sel.full = sel.exceeds(len(sel.kvs), sel.bytes)
	case sel.exceeds(len(sel.kvs)/2, sel.bytes/2):
		sel.trim()
	}
	return !sel.full || !q.GetUncounted()
}

// encode adds a version to the page, unless that would exceed the limits.
func (sel *selection) encode(key []byte, v version) {
	var kv logv1.KeyValue
	v.fill(&kv, key)
	sel.bytes += sel.size(&kv)
	if sel.full = sel.exceeds(sel.page.Keys()+1, sel.bytes); !sel.full {
		sel.page.Add(&kv)
	}
}

// needsValues reports whether a query returns values or sorts by them.
func needsValues(q *logv1.Range) bool {
	return !q.GetKeysOnly() || q.GetSortTarget() == logv1.SortTarget_SORT_TARGET_VALUE
}

// slabKeys is the most keys of a result that share their allocations.
const slabKeys = 128

// keep returns a copy of a version. The keys of a long result in key order share allocations, because
// none of them is dropped.
func (sel *selection) keep(key []byte, v version) *logv1.KeyValue {
	v.value = bytes.Clone(v.value)
	if sel.compare != nil || sel.descend || len(sel.kvs) < slabKeys/8 {
		return v.keyValue(bytes.Clone(key))
	}
	n := min(len(sel.kvs), slabKeys)
	if len(sel.slab) == 0 {
		sel.slab = make([]logv1.KeyValue, n)
	}
	if cap(sel.keys) < len(key) {
		sel.keys = make([]byte, max(len(key), n*min(len(key), 128)))
	}
	kv := &sel.slab[0]
	key, sel.keys, sel.slab = append(sel.keys[:0:len(key)], key...), sel.keys[len(key):], sel.slab[1:]
	v.fill(kv, key)
	return kv
}

// matches reports whether a version passes a query's filters.
func matches(q *logv1.Range, v version) bool {
	return inBounds(v.mod, q.GetMinModRevision(), q.GetMaxModRevision()) &&
		inBounds(v.create, q.GetMinCreateRevision(), q.GetMaxCreateRevision())
}

// inBounds reports whether low ≤ n ≤ high, where a bound of 0 means none.
func inBounds(n, low, high int64) bool {
	return (low == 0 || n >= low) && (high == 0 || n <= high)
}

// size returns the bytes that a key has in the result.
func (sel *selection) size(kv *logv1.KeyValue) int64 {
	if sel.q.GetKeysOnly() {
		return int64(len(kv.Key))
	}
	return int64(len(kv.Key) + len(kv.Value))
}

// exceeds reports whether so many keys of that total size are above the query's limits.
// One key never is.
func (sel *selection) exceeds(keys int, size int64) bool {
	limit, limitBytes := sel.q.GetLimit(), sel.q.GetLimitBytes()
	return keys > 1 && (limit > 0 && int64(keys) > limit || limitBytes > 0 && size > limitBytes)
}

// arrange sorts the keys as requested, with ties in key order. It drops those after the
// first one that exceeds the limits, and reports whether there is such a key.
func (sel *selection) arrange() (more bool) {
	switch {
	case sel.compare != nil && sel.descend:
		slices.SortStableFunc(sel.kvs, func(a, b *logv1.KeyValue) int { return sel.compare(b, a) })
	case sel.compare != nil:
		slices.SortStableFunc(sel.kvs, sel.compare)
	case sel.descend:
		slices.Reverse(sel.kvs)
	}
	sel.bytes = 0
	for i, kv := range sel.kvs {
		if sel.bytes += sel.size(kv); sel.exceeds(i+1, sel.bytes) {
			sel.kvs = slices.Delete(sel.kvs, i+1, len(sel.kvs))
			return true
		}
	}
	return false
}

// trim drops the keys that cannot be in the result, whatever follows.
func (sel *selection) trim() {
	sel.arrange()
	if sel.compare == nil {
		slices.Reverse(sel.kvs) // back to key order
	}
}

// result returns the keys of the result, and whether the limits left out any.
func (sel *selection) result() (kvs []*logv1.KeyValue, more bool) {
	if sel.page != nil {
		return nil, sel.full
	}
	if more = sel.arrange(); more {
		sel.kvs = slices.Delete(sel.kvs, len(sel.kvs)-1, len(sel.kvs))
	}
	if sel.q.GetKeysOnly() {
		for _, kv := range sel.kvs {
			kv.Value = nil // it was only needed for sorting
		}
	}
	return sel.kvs, more
}

// comparison returns the comparison function of a sort target, nil for the key, because
// keys are already in order.
func comparison(target logv1.SortTarget) func(a, b *logv1.KeyValue) int {
	switch target {
	case logv1.SortTarget_SORT_TARGET_VERSION:
		return func(a, b *logv1.KeyValue) int { return cmp.Compare(a.Version, b.Version) }
	case logv1.SortTarget_SORT_TARGET_CREATE_REVISION:
		return func(a, b *logv1.KeyValue) int { return cmp.Compare(a.CreateRevision, b.CreateRevision) }
	case logv1.SortTarget_SORT_TARGET_MOD_REVISION:
		return func(a, b *logv1.KeyValue) int { return cmp.Compare(a.ModRevision, b.ModRevision) }
	case logv1.SortTarget_SORT_TARGET_VALUE:
		return func(a, b *logv1.KeyValue) int { return bytes.Compare(a.Value, b.Value) }
	default:
		return nil
	}
}
