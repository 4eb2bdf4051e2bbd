package mvcc

import (
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// The history goes on across a gap, but nobody begins in it: what was there is unknown.
// Promise D4
func TestLostRevisions(t *testing.T) {
	w := newWorld(t, 0)
	key := []byte("k")
	w.kv.Put(2, 0, key, []byte("a"), 0, true)
	w.kv.Put(3, 0, key, []byte("b"), 0, true)
	w.kv.Skip(3, 100)
	w.kv.Put(101, 0, key, []byte("c"), 0, true)
	for revision, want := range map[int64]string{2: "a", 3: "b", 4: "", 99: "", 100: "b", 101: "c"} {
		result, refusal := w.kv.Range(&logv1.Range{Key: key, Revision: revision}, 101)
		if want == "" {
			if refusal.GetReason() != logv1.Reason_REASON_COMPACTED || refusal.GetRevision() != 100 {
				t.Errorf("read at %d: %v", revision, refusal)
			}
		} else if refusal != nil || string(result.GetKvs()[0].GetValue()) != want {
			t.Errorf("read at %d: %v, %v", revision, result, refusal)
		}
	}
	for from, want := range map[int64]int{2: 3, 4: 1, 5: -1, 99: -1, 100: 1, 102: 0} {
		got := 0
		refusal := w.kv.History(Changes{From: from, To: 101, Key: key}, func(int64, *queryv1.KVEvent) bool {
			got++
			return true
		})
		if refusal.GetReason() == logv1.Reason_REASON_COMPACTED && refusal.GetRevision() == 100 {
			got = -1
		}
		if got != want {
			t.Errorf("%d changes from %d on, want %d", got, from, want)
		}
	}
}

// Since gives what a compaction would leave.
func TestSince(t *testing.T) {
	w := newWorld(t, 0)
	for revision := int64(2); revision < 12; revision++ {
		w.kv.Put(revision, 0, []byte{'a' + byte(revision%3)}, []byte("v"), 0, true)
	}
	w.kv.Delete(12, 0, []byte("a"), nil)
	records := func(walk func(r Reader, visit func(key, value []byte) bool)) (all [][2]string) {
		w.commit()
		view, err := w.db.View()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = view.Close() }()
		walk(view, func(key, value []byte) bool {
			all = append(all, [2]string{string(key), string(value)})
			return true
		})
		return all
	}
	since := records(func(r Reader, visit func(key, value []byte) bool) { Since(r, testNamespace, 7, visit) })
	w.kv.Compact(7)
	prefix := keys.NamespacePrefix(testNamespace)
	w.same("records", records(func(r Reader, visit func(key, value []byte) bool) { r.Walk(prefix, keys.After(prefix), visit) }), since)
}
