package peers

import (
	"slices"
	"testing"

	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// A quiet namespace waits for one message of a flood, not for its backlog, and the flood keeps its order.
func TestForwardedNamespacesTakeTurns(t *testing.T) {
	const loud, quiet, canceled = 1, 2, 3
	for _, c := range []struct{ count, bytes, perMessage int }{
		{10 * leader.MaxBatchOps, 1, leader.MaxBatchOps}, {40, leader.MaxBatchBytes / 4, 3}, {10, 2 * leader.MaxBatchBytes, 1},
	} {
		var q forwardQueue
		add := func(namespace uint32, id, bytes int) *forwardCall {
			command, err := (&logv1.Command{NamespaceId: namespace, Body: &logv1.Command_Put{Put: &logv1.Put{Value: make([]byte, bytes)}}}).MarshalVT()
			if err != nil {
				t.Fatal(err)
			}
			call := &forwardCall{id: uint64(id), command: command}
			q.add(call)
			return call
		}
		for id := range c.count {
			add(loud, id, c.bytes)
		}
		add(canceled, 0, 1).ended = true
		add(quiet, 0, 1)
		q.dropEnded()
		var flood []uint64
		quietIn := 0
		for message, calls := 1, q.take(); len(calls) > 0; message, calls = message+1, q.take() {
			if message == 1 && len(calls) != c.perMessage {
				t.Errorf("%d bytes: a message has %d commands, want %d", c.bytes, len(calls), c.perMessage)
			}
			for _, call := range calls {
				if entry.NamespaceOf(call.command) == quiet {
					quietIn = message
				} else {
					flood = append(flood, call.id)
				}
			}
		}
		if quietIn != 2 || len(flood) != c.count || !slices.IsSorted(flood) || len(q.calls) > 0 {
			t.Errorf("%d bytes: the quiet command is in message %d; %d of %d others were sent", c.bytes, quietIn, len(flood), c.count)
		}
	}
}
