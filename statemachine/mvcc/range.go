package mvcc

import (
	"fmt"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Range answers a range read. current is the namespace's current revision. A
// refusal is COMPACTED or FUTURE_REVISION.
func (s Snapshot) Range(q *logv1.Range, current int64) (*logv1.RangeResult, *logv1.Refusal) {
	if refusal := s.Readable(q.GetRevision(), current); refusal != nil {
		return nil, refusal
	}
	at := q.GetRevision()
	if at <= 0 {
		at = current
	}
	sp := spanOf(q.GetKey(), q.GetRangeEnd())
	if q.GetCountOnly() {
		return &logv1.RangeResult{Count: s.countAt(sp, at, at == current), Revision: current}, nil
	}
	if sp.single && s.page == nil {
		return s.rangeOfOne(q, at, current), nil
	}
	if !needsValues(q) {
		s = s.withoutValues()
	}
	sel := newSelection(q, s.page)
	s.walkAt(sp, at, at == current, sel.add)
	kvs, more := sel.result()
	return &logv1.RangeResult{Kvs: kvs, Count: sel.count, More: more, Revision: current}, nil
}

// rangeOfOne answers a read of one key. The result shares the query's key and the record's value.
func (s Snapshot) rangeOfOne(q *logv1.Range, at, current int64) *logv1.RangeResult {
	result := &logv1.RangeResult{Revision: current}
	v, ok := s.versionAt(q.GetKey(), at, at == current)
	if !ok {
		return result
	}
	if q.GetKeysOnly() {
		v.value = nil
	}
	if result.Count = 1; matches(q, v) {
		result.Kvs = []*logv1.KeyValue{v.keyValue(q.GetKey())}
	}
	return result
}

// Readable refuses a revision that cannot be read, given the current one. 0 and below
// mean the current one.
func (s Snapshot) Readable(revision, current int64) *logv1.Refusal {
	if revision > current {
		return &logv1.Refusal{
			Reason:   logv1.Reason_REASON_FUTURE_REVISION,
			Detail:   fmt.Sprintf("revision %d is not written yet; the current one is %d", revision, current),
			Revision: current,
		}
	}
	if revision <= 0 {
		return nil
	}
	if compacted := s.Compacted(); revision < compacted {
		return &logv1.Refusal{
			Reason:   logv1.Reason_REASON_COMPACTED,
			Detail:   fmt.Sprintf("revision %d is compacted; the first readable one is %d", revision, compacted),
			Revision: compacted,
		}
	}
	if revision == current {
		return nil
	}
	if _, next, ok := s.lost(revision); ok {
		return refuseLost(revision, next)
	}
	return nil
}
