package mvcc

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// meteredReader counts the records that are read.
type meteredReader struct {
	Reader
	records int
}

func (r *meteredReader) Get(key []byte) []byte {
	r.records++
	return r.Reader.Get(key)
}

func (r *meteredReader) Walk(from, to []byte, visit func(key, value []byte) bool) {
	r.Reader.Walk(from, to, func(key, value []byte) bool {
		r.records++
		return visit(key, value)
	})
}

// recordsRead returns how many records a function reads.
func (w *world) recordsRead(read func(Snapshot)) int {
	r := &meteredReader{Reader: w.batch}
	read(Read(r, testNamespace))
	return r.records
}

func numberedKey(n int) []byte { return fmt.Appendf(nil, "k%06d", n) }

// putAll writes the first n numbered keys at one revision.
func (w *world) putAll(revision int64, n int, value []byte) {
	for i := range n {
		w.kv.Put(revision, uint32(i), numberedKey(i), value, 0, false)
	}
}

// allValidAt finds the versions that were valid at a revision by reading every record of a span.
func allValidAt(s Snapshot, sp span, at int64) (kvs []*logv1.KeyValue) {
	keep := func(key []byte, v version) {
		v.value = bytes.Clone(v.value)
		kvs = append(kvs, v.keyValue(bytes.Clone(key)))
	}
	from, to := sp.latest(s.ns)
	s.r.Walk(from, to, func(key, record []byte) bool {
		if v := mustLatest(record); v.mod <= at {
			keep(key[keys.HeaderLen:], v)
		}
		return true
	})
	from, to = sp.history(s.ns)
	s.r.Walk(from, to, func(place, record []byte) bool {
		if end, v := mustEnded(record); v.mod <= at && at < end {
			key, _, err := keys.Unescape(place[keys.HeaderLen:])
			check(err)
			keep(key, v)
		}
		return true
	})
	slices.SortFunc(kvs, func(a, b *logv1.KeyValue) int { return bytes.Compare(a.Key, b.Key) })
	return kvs
}

// Both ways to find ended versions agree with a walk of all history, which here includes
// versions that a compaction has not removed yet.
func TestPastReadsMatchAWalkOfAllHistory(t *testing.T) {
	for seed := range uint64(2) {
		w := newWorld(t, seed)
		for range 200 {
			w.write()
		}
		last := w.model.last().number
		w.batch.Set(compactedKey(testNamespace), encodeRevision(last/4))
		for _, changes := range []int{0, recentChanges + 1} {
			for i := range changes { // outside of the spans below
				w.kv.Put(last+1, uint32(i), fmt.Appendf(nil, "\xff\xff\xff\xff\xff\xff%d", i), nil, 0, false)
			}
			w.commit()
			for range 60 {
				q := &logv1.Range{Key: w.key(), RangeEnd: []byte("\xff\xff\xff\xff\xff\xff"), Revision: last/4 + w.rng.Int64N(last-last/4)}
				if end := w.key(); bytes.Compare(end, q.Key) > 0 {
					q.RangeEnd = end
				}
				want := allValidAt(w.kv.Snapshot, spanOf(q.Key, q.RangeEnd), q.Revision)
				got, refusal := w.kv.Range(q, last+1)
				if refusal != nil || got.Count != int64(len(want)) || !slices.EqualFunc(want, got.Kvs, func(a, b *logv1.KeyValue) bool { return proto.Equal(a, b) }) {
					t.Fatalf("seed %d, %d later changes: %v = %v, %v; want %v", seed, changes, q, got, refusal, want)
				}
			}
		}
	}
}

func TestPastPageCostsTheSameWithMoreHistory(t *testing.T) {
	for name, test := range map[string]struct {
		size func(n int) (keys, versions int)
		old  bool
	}{
		"recent revision, more versions": {size: func(n int) (int, int) { return 20, 30 * n }},
		"recent revision, more keys":     {size: func(n int) (int, int) { return 200 * n, 3 }},
		"old revision, more versions":    {size: func(n int) (int, int) { return 20, 30 * n }, old: true},
		"old revision, more keys":        {size: func(n int) (int, int) { return 200 * n, 3 }, old: true},
	} {
		cost := func(n int) int {
			w := newWorld(t, 0)
			count, versions := test.size(n)
			current := int64(1)
			for range versions {
				current++
				w.putAll(current, count, nil)
			}
			at := current
			current++
			w.putAll(current, 5, nil)
			if test.old {
				at = at/2 + 1
				current++
				w.putAll(current, recentChanges, nil)
			}
			return w.recordsRead(func(s Snapshot) {
				page, _ := s.Range(&logv1.Range{Key: []byte("k"), RangeEnd: []byte("l"), Revision: at, Limit: 10, Uncounted: true}, current)
				export, _ := s.Export(&queryv1.ExportKeys{Key: []byte("k"), RangeEnd: []byte("l"), Revision: at, Limit: 10}, current)
				if len(page.GetKvs()) != 10 || page.Kvs[0].ModRevision != at {
					t.Fatalf("%s: the page at revision %d is %v", name, at, page)
				}
				w.same(name, page.Kvs, export.GetKvs())
			})
		}
		if small, large := cost(1), cost(10); large > small {
			t.Errorf("%s: a page reads %d records, and %d at ten times the size", name, small, large)
		}
	}
}

// In every order, a limit of bytes returns the beginning of the result without it.
func TestByteLimitCutsTheResult(t *testing.T) {
	w := newWorld(t, 1)
	for range 400 {
		w.write()
		q := w.query()
		want := w.model.rangeOf(q)
		q.LimitBytes = 1 + w.rng.Int64N(30)
		var size int64
		for i, kv := range want.Kvs {
			if size += int64(len(kv.Key) + len(kv.Value)); size > q.LimitBytes && i > 0 {
				want.Kvs, want.More = want.Kvs[:i], true
				break
			}
		}
		if got, refusal := w.kv.Range(q, w.model.last().number); !proto.Equal(want, got) {
			t.Fatalf("%v = %v, %v; want %v", q, got, refusal, want)
		}
	}
}

func TestByteLimitAppliesWhileSelecting(t *testing.T) {
	const count, size, limit = 200, 16 << 10, 64 << 10
	value := make([]byte, size)
	for _, q := range []*logv1.Range{
		{},
		{SortOrder: logv1.SortOrder_SORT_ORDER_DESCEND},
		{SortTarget: logv1.SortTarget_SORT_TARGET_MOD_REVISION},
	} {
		q.LimitBytes = limit
		sel := newSelection(q, nil)
		for i := range count {
			sel.add(numberedKey(i), version{mod: int64(count - i), value: value})
			if held := len(sel.kvs) * size; held > 2*limit {
				t.Fatalf("%v holds %d bytes after %d keys", q, held, i+1)
			}
		}
	}

	w := newWorld(t, 0)
	w.putAll(2, count, value)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	got, _ := w.kv.Range(&logv1.Range{Key: []byte("k"), RangeEnd: []byte("l"), LimitBytes: limit}, 2)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; got.GetCount() != count || allocated > count*size/4 {
		t.Errorf("a page of %d of %d keys allocated %d bytes", len(got.GetKvs()), got.GetCount(), allocated)
	}
}
