package statemachine

import (
	"fmt"
	"strings"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Pages end at each limit, and together have every differing key once.
func TestDiffKeysInPages(t *testing.T) {
	r := open(t, t.TempDir())
	var before, after []*logv1.Command
	want := []string{}
	for i := range 3000 {
		key, value, kind := fmt.Sprintf("p/%04d\x00\xff", i), fmt.Sprint(i), i%6
		if i%300 < 2 {
			value = strings.Repeat("v", 600_000+i*200)
		}
		if i > 2200 && i < 2900 {
			kind = 2
		}
		del := &logv1.Command{NamespaceId: 1, Body: &logv1.Command_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: []byte(key)}}}
		switch kind {
		case 0:
			before, after = append(before, put(key, value)), append(after, del)
		case 1:
			before, after = append(before, put(key, "older"), put(key, value)), append(after, put(key, "bad"))
		case 2:
			after, value = append(after, put(key, "new")), ""
		case 3:
			before = append(before, put(key, value))
		case 4:
			before, after = append(before, put(key, value)), append(after, del, put(key, value))
		case 5:
			before, after = append(before, put(key, value), del), append(after, put(key, value), del)
		}
		if kind < 3 {
			want = append(want, fmt.Sprintf("%s %.4s %d", key, value, len(value)))
		}
	}
	q := &queryv1.DiffKeys{Prefix: []byte("p/"), From: []byte("a"), Revision: r.must(before...)[len(before)-1].GetRevision()}
	r.must(append(after, put("p", "outside"), put("p0", "outside"))...)
	got := []string{}
	for q.From != nil {
		page := r.query(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_DiffKeys{DiffKeys: q}}).GetDiffKeys()
		if n := len(page.GetKeys()); n > 500 || n > 1 && page.SizeVT() > 1<<20+5000 {
			t.Errorf("a page has %d keys and %d bytes", n, page.SizeVT())
		}
		for _, d := range page.GetKeys() {
			got = append(got, fmt.Sprintf("%s %.4s %d", d.GetKey(), d.GetOld().GetValue(), len(d.GetOld().GetValue())))
		}
		q.From = page.GetNext()
	}
	same(t, "keys", want, got)
}
