package mvcc

import (
	"bytes"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// The default limits of a page. The limit of bytes is approximate.
const (
	pageKeys  = 1000
	pageBytes = 1 << 20
)

// Export returns a page of keys as they were at a revision. It reads no further than
// the end of the page. A refusal is COMPACTED or FUTURE_REVISION.
func (s Snapshot) Export(q *queryv1.ExportKeys, current int64) (*queryv1.ExportKeysResult, *logv1.Refusal) {
	if refusal := s.Readable(q.GetRevision(), current); refusal != nil {
		return nil, refusal
	}
	at := q.GetRevision()
	if at <= 0 {
		at = current
	}
	if q.GetKeysOnly() {
		s = s.withoutValues()
	}
	p := newPage(q)
	s.walkAt(spanOf(q.GetKey(), q.GetRangeEnd()), at, at == current, p.add)
	return &queryv1.ExportKeysResult{Kvs: p.kvs, More: p.more, Revision: at}, nil
}

// page collects keys in key order until it is full.
type page struct {
	kvs         []*logv1.KeyValue
	keys, bytes int
	keysOnly    bool
	// more reports whether a key exceeded a limit.
	more bool
}

func newPage(q *queryv1.ExportKeys) *page {
	p := &page{keys: pageKeys, bytes: pageBytes, keysOnly: q.GetKeysOnly()}
	if limit := int(q.GetLimit()); limit > 0 {
		p.keys = limit
	}
	if limit := int(q.GetLimitBytes()); limit > 0 {
		p.bytes = limit
	}
	return p
}

// add adds a version of a key, and returns false if there is no room. The first one
// always has room.
func (p *page) add(key []byte, v version) bool {
	if p.keysOnly {
		v.value = nil
	}
	if !p.fits(len(key) + len(v.value)) {
		return false
	}
	v.value = bytes.Clone(v.value)
	p.kvs = append(p.kvs, v.keyValue(bytes.Clone(key)))
	return true
}

// fits reserves room for one more key, and returns false if there is none.
func (p *page) fits(size int) bool {
	if len(p.kvs) > 0 && (p.keys == 0 || size > p.bytes) {
		p.more = true
		return false
	}
	p.keys, p.bytes = p.keys-1, p.bytes-size
	return true
}
