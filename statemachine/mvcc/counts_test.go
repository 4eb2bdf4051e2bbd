package mvcc

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A client may send each page to another replica.
func TestPagedListWithCountsIsLinear(t *testing.T) {
	for _, replicas := range []int{1, 3} {
		cost := func(total int) int {
			w := newWorld(t, 0)
			w.putAll(2, total, nil)
			w.putAll(3, 1, nil)
			counts := make([]Counts, replicas)
			return w.recordsRead(func(s Snapshot) {
				q := &logv1.Range{Key: []byte("k"), RangeEnd: []byte("l"), Revision: 2, Limit: 20}
				for page, left := 0, total; left > 0; page++ {
					got, refusal := counts[page%replicas].Range(s, 0, q, 3)
					if got.GetCount() != int64(left) {
						t.Fatalf("page %d counts %d keys, want %d (%v)", page, got.GetCount(), left, refusal)
					}
					left -= len(got.Kvs)
					q.Key = append(bytes.Clone(got.Kvs[len(got.Kvs)-1].Key), 0)
				}
			})
		}
		if small, large := cost(400), cost(4000); large > 12*small {
			t.Errorf("%d replicas: a list reads %d records, and %d with ten times the keys", replicas, small, large)
		}
	}
}

func TestRememberedCountsDoNotChangeResults(t *testing.T) {
	const total = 4 * minKeptCount
	w := newWorld(t, 0)
	w.putAll(2, total, nil)
	var counts Counts
	for current := int64(3); current < 30; current++ {
		if key := numberedKey(w.rng.IntN(total)); current%2 == 0 {
			w.kv.Delete(current, 0, key, nil)
		} else {
			w.kv.Put(current, 0, append(key, 'x'), nil, 0, false)
		}
		for range 30 {
			q := w.query()
			q.Key, q.RangeEnd = numberedKey(w.rng.IntN(total/8)*8), [][]byte{{0}, numberedKey(total - 9)}[w.rng.IntN(2)]
			q.Revision, q.Limit = []int64{0, 2, current - 1, current, current + 1}[w.rng.IntN(5)], 1+w.rng.Int64N(5)
			if w.rng.IntN(4) > 0 {
				q.SortOrder, q.SortTarget = 0, 0
			}
			want, wantRefusal := w.kv.Range(q, current)
			if got, refusal := counts.Range(w.kv.Snapshot, 0, q, current); !proto.Equal(want, got) || !proto.Equal(wantRefusal, refusal) {
				t.Fatalf("%v at %d = %v, %v; want %v, %v", q, current, got, refusal, want, wantRefusal)
			}
		}
	}
}

// An import and a restore change the keys of a revision.
func TestCountsFollowReplacedKeys(t *testing.T) {
	w := newWorld(t, 0)
	var counts Counts
	check := func(what string, restoration uint64, want int) {
		t.Helper()
		q := &logv1.Range{Key: []byte("k"), RangeEnd: []byte("l"), Limit: 1}
		if got, _ := counts.Range(w.kv.Snapshot, restoration, q, 5); got.GetCount() != int64(want) {
			t.Errorf("%s: the count is %d, want %d", what, got.GetCount(), want)
		}
	}
	replace := func(n int) {
		var kvs []*logv1.KeyValue
		for i := range n {
			kvs = append(kvs, &logv1.KeyValue{Key: numberedKey(i), CreateRevision: 2, ModRevision: 2, Version: 1})
		}
		w.kv.Swap([]byte("k"), []byte("l"), kvs)
	}
	replace(100)
	check("at first", 0, 100)
	replace(101)
	check("after a restore", 1, 101)
	w.kv.Restart(5)
	for n := 102; n < 104; n++ {
		replace(n)
		check("during an import", 1, n)
	}
}
