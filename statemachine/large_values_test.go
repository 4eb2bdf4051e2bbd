package statemachine

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Counts, key lists and pages agree with what was written, at the current and at earlier revisions, when
// small and large values replace each other and the large ones are in blob files.
func TestReadsOfLargeValues(t *testing.T) {
	r := open(t, t.TempDir())
	random := rand.New(rand.NewPCG(1, 2))
	state, states := map[string]*logv1.KeyValue{}, map[int64]map[string]*logv1.KeyValue{}
	for range 12 { // more changes in all than a read finds through their revisions
		var commands []*logv1.Command
		for range 250 {
			key := fmt.Appendf(nil, "k%03d", random.IntN(400))
			command := &logv1.Command{NamespaceId: 1, Body: &logv1.Command_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: key}}}
			if kind := random.IntN(4); kind > 0 {
				value := bytes.Repeat([]byte{byte(random.Int())}, []int{1: 10, 1500, 3000}[kind])
				command.Body = &logv1.Command_Put{Put: &logv1.Put{Key: key, Value: value}}
			}
			commands = append(commands, command)
		}
		var revision int64
		for i, result := range r.must(commands...) {
			revision = result.GetRevision()
			delete(state, string(commands[i].GetDeleteRange().GetKey()))
			if put := commands[i].GetPut(); put != nil {
				state[string(put.GetKey())] = &logv1.KeyValue{Value: put.GetValue(), ModRevision: revision}
			}
		}
		states[revision] = maps.Clone(state)
		if err := r.Sync(); err != nil {
			t.Fatal(err)
		}
	}

	for range 2 { // then without cached revisions
		for revision, want := range states {
			read := func(q *logv1.Range) *logv1.RangeResult {
				q.RangeEnd, q.Revision = []byte("l"), revision
				return r.query(&queryv1.Query{NamespaceId: 1, Body: &queryv1.Query_Range{Range: q}}).GetRange()
			}
			if n := read(&logv1.Range{Key: []byte("k"), CountOnly: true}).GetCount(); n != int64(len(want)) {
				t.Fatalf("revision %d: counted %d of %d keys", revision, n, len(want))
			}
			for _, keysOnly := range []bool{true, false} {
				for rest := slices.Sorted(maps.Keys(want)); len(rest) > 0; {
					page := read(&logv1.Range{Key: []byte(rest[0]), Limit: 70, KeysOnly: keysOnly})
					if page.GetCount() != int64(len(rest)) || len(page.GetKvs()) != min(70, len(rest)) {
						t.Fatalf("revision %d: a page has %d of %d keys, with %d left", revision, len(page.GetKvs()), page.GetCount(), len(rest))
					}
					for _, kv := range page.GetKvs() {
						written := want[rest[0]]
						if string(kv.GetKey()) != rest[0] || kv.GetModRevision() != written.GetModRevision() ||
							keysOnly != (kv.GetValue() == nil) || !keysOnly && !bytes.Equal(kv.GetValue(), written.GetValue()) {
							t.Fatalf("revision %d: key %s of revision %d with %d bytes, want %s of %d", revision,
								kv.GetKey(), kv.GetModRevision(), len(kv.GetValue()), rest[0], written.GetModRevision())
						}
						rest = rest[1:]
					}
				}
			}
		}
		r = r.reopen()
	}
}
