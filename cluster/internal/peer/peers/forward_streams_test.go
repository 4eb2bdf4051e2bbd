package peers

import (
	"slices"
	"testing"

	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

func TestBusyNamespacesUseTheSecondStream(t *testing.T) {
	l := newForwardStreams(newForwarder(nil), newForwarder(nil))
	var ends []func()
	want := func(stream *forwarder, namespace uint32, count, bytes int) {
		t.Helper()
		command, err := (&logv1.Command{NamespaceId: namespace, Body: &logv1.Command_Put{Put: &logv1.Put{Value: make([]byte, bytes)}}}).MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		got, done := l.choose(slices.Repeat([]Proposal{{Command: command}}, count))
		if ends = append(ends, done); got != stream {
			t.Errorf("%d commands of namespace %d use the wrong stream", count, namespace)
		}
	}
	want(l.quiet, 1, leader.MaxBatchOps, 1)
	want(l.busy, 1, 1, 1)
	want(l.busy, 2, 2, leader.MaxBatchBytes/2)
	want(l.quiet, 3, 1, 1)
	for _, done := range ends {
		done()
	}
	if len(l.open) > 0 {
		t.Errorf("%v remain", l.open)
	}
	want(l.quiet, 1, 1, 1)
}
