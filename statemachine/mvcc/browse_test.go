package mvcc

import (
	"fmt"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

func (w *world) snapshot() Snapshot {
	w.commit()
	view, err := w.db.View()
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { view.Close() })
	return Read(view, testNamespace)
}

func TestListFolders(t *testing.T) {
	w := newWorld(t, 0)
	for i, key := range []string{"a", "app/a", "app/b/1", "app/b/2", "app/b0", "app/c/Secret", "app/d", "b"} {
		w.kv.Put(int64(2+i), 0, []byte(key), []byte("value"), 0, true)
	}
	s := w.snapshot()
	only := &queryv1.Visible{Names: []*logv1.KeyRange{{Key: []byte("app/b/2")}, {Key: []byte("app/d"), RangeEnd: []byte("z")}}}
	for _, test := range []struct {
		query *queryv1.ListKeys
		want  []string
	}{
		{&queryv1.ListKeys{}, []string{"app/a=va", "app/b/", "app/b0=va", "app/c/", "app/d=va"}},
		{&queryv1.ListKeys{Contains: "secret"}, []string{"app/c/"}},
		{&queryv1.ListKeys{Visible: only}, []string{"app/b/", "app/d=va"}},
		{&queryv1.ListKeys{Visible: &queryv1.Visible{}}, nil},
	} {
		q := test.query
		q.Prefix, q.Delimiter, q.Limit, q.ValueLimit = []byte("app/"), []byte("/"), 1, 2
		var got []string
		for more := true; more; more = q.From != nil {
			page := s.List(q)
			for _, folder := range page.GetFolders() {
				got = append(got, string(folder))
			}
			for _, key := range page.GetKeys() {
				got = append(got, fmt.Sprintf("%s=%s", key.GetKv().GetKey(), key.GetKv().GetValue()))
			}
			q.From = page.GetNext()
		}
		w.same(q.String(), test.want, got)
	}
}

func TestKeyHistory(t *testing.T) {
	w := newWorld(t, 0)
	key := []byte("k")
	w.kv.Put(2, 0, key, []byte("a"), 0, true)
	w.kv.Put(3, 0, key, []byte("b"), 0, true)
	w.kv.Delete(5, 0, key, nil)
	w.kv.Put(6, 0, []byte("k2"), []byte("other"), 0, true)
	w.kv.Put(7, 0, key, []byte("c"), 0, true)
	w.kv.Put(8, 0, key, []byte("d"), 0, true)
	w.kv.Delete(9, 0, key, nil)
	history := func(limit int32) (got []string) {
		s, q := w.snapshot(), &queryv1.GetKeyHistory{Key: key, Limit: limit, ValueLimit: 10}
		for more := true; more; {
			page := s.KeyHistory(q)
			for _, v := range page.GetVersions() {
				got, q.BeforeRevision = append(got, fmt.Sprintf("%d%s", v.GetKv().GetModRevision(), v.GetKv().GetValue())), v.GetKv().GetModRevision()
			}
			more = page.GetMore()
		}
		return got
	}
	for limit := range int32(7) {
		w.same(fmt.Sprint("pages of ", limit), []string{"9", "8d", "7c", "5", "3b", "2a"}, history(limit))
	}
	w.kv.Compact(7)
	w.same("after a compaction", []string{"9", "8d", "7c"}, history(10))
}
