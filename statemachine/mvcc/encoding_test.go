package mvcc

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/format/kvpage"
)

func TestEncodedRangeEqualsRange(t *testing.T) {
	w := newWorld(t, 1)
	encoded := 0
	for i := range 1000 {
		w.write()
		q, current := w.query(), w.model.last().number
		q.LimitBytes, q.Uncounted = w.rng.Int64N(30)*int64(i%2), i%3 == 0
		want, wantRefusal := w.kv.Range(q, current)
		var page, wantPage kvpage.Page
		if want != nil && inKeyOrder(q) {
			for _, kv := range want.Kvs {
				wantPage.Add(kv)
			}
			want.Kvs = nil
		}
		got, refusal := w.kv.Encoding(&page).Range(q, current)
		if !proto.Equal(want, got) || !proto.Equal(wantRefusal, refusal) {
			t.Fatalf("%v = %v, %v; want %v, %v", q, got, refusal, want, wantRefusal)
		}
		if !bytes.Equal(bytes.Join(page.Chunks(), nil), bytes.Join(wantPage.Chunks(), nil)) {
			t.Fatalf("%v encodes %d keys, want %d, or they differ", q, page.Keys(), wantPage.Keys())
		}
		encoded += page.Keys()
	}
	if encoded == 0 {
		t.Fatal("no key was encoded")
	}
}
