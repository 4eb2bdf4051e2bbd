package watch

import (
	"fmt"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// revisions makes events: sizes[i] bytes of value each, at revs[i].
func revisions(size int, revs ...int64) []*queryv1.KVEvent {
	var events []*queryv1.KVEvent
	for _, rev := range revs {
		events = append(events, &queryv1.KVEvent{Kv: &logv1.KeyValue{
			Key: []byte("k"), Value: make([]byte, size), ModRevision: rev,
		}})
	}
	return events
}

func repeated(rev int64, n int) []int64 {
	revs := make([]int64, n)
	for i := range revs {
		revs[i] = rev
	}
	return revs
}

// Promise D4: a revision is in one message, and a message never says that a
// revision is complete before it is.
func TestPack(t *testing.T) {
	for _, test := range []struct {
		name   string
		events []*queryv1.KVEvent
		want   string
	}{
		{"few", revisions(1, 5, 6, 6), "3 to 9"},
		{"full by count", revisions(1, append(repeated(5, 999), 6, 6, 7)...), "999 to 5, 3 to 9"},
		{"exactly full", revisions(1, append(repeated(5, 998), 6, 6)...), "1000 to 9"},
		{"full by size", revisions(400<<10, 5, 6, 7, 8), "2 to 6, 2 to 9"},
		{"a revision alone is too large", revisions(1, append(repeated(5, 2500), 6)...), "1000 to 4, 1000 to 4, 500 to 5, 1 to 9"},
		{"an event alone is too large", revisions(2<<20, 5, 6), "1 to 5, 1 to 9"},
		{"the last revision is too large", revisions(1, append([]int64{4}, repeated(5, 1001)...)...), "1 to 4, 1000 to 4, 1 to 9"},
	} {
		var got string
		err := Pack(feed.WatchBatch{Events: test.events, Revision: 9}, func(m *conclavev1.WatchResponse) error {
			if got != "" {
				got += ", "
			}
			got += fmt.Sprintf("%d to %d", len(m.GetEvents()), m.GetRevision())
			return nil
		})
		if err != nil || got != test.want {
			t.Errorf("%s: %s, want %s", test.name, got, test.want)
		}
	}
}
