package router

import (
	"slices"
	"testing"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// The answers of one batch can exceed the limit of a message.
func TestLargeOutcomesGoInManyMessages(t *testing.T) {
	const limit = leader.MaxBatchBytes
	var outcomes []*peerv1.Outcome
	for i, size := range []int{10, 20, limit - 100, 200, 3 * limit, 10, 10} {
		outcomes = append(outcomes, &peerv1.Outcome{CallId: uint64(i), Result: make([]byte, size)})
	}
	var messages []int
	var together []*peerv1.Outcome
	for _, message := range inMessages(outcomes) {
		messages = append(messages, len(message.GetOutcomes()))
		together = append(together, message.GetOutcomes()...)
	}
	if want := []int{3, 1, 1, 2}; !slices.Equal(messages, want) {
		t.Errorf("messages of %v outcomes, want %v", messages, want)
	}
	if !slices.Equal(together, outcomes) {
		t.Errorf("outcomes %v, want %v", together, outcomes)
	}
	if empty := inMessages(nil); len(empty) != 1 {
		t.Errorf("no outcomes go in %d messages", len(empty))
	}
}

func TestAJoinedNodeLogsNoCommandBeforeItKnowsTheFormat(t *testing.T) {
	// Without replicas, the router panics if it goes on to submit the command.
	r := &Router{catalog: catalog.New(catalog.Options{Identity: datadir.Identity{Name: "n2", Generation: 2, Join: true}})}
	for name, self := range map[string]*logv1.Node{
		"no table": nil, "hearsay": {Generation: 2}, "a table from before it joined": {Generation: 1, Format: 7},
	} {
		r.catalog.Expect(map[string]*logv1.Node{"n2": self})
		parts := r.submit(nil, api.SystemShard+1, []*peerv1.Proposal{{CallId: 1}})
		if len(parts) != 1 || outcomeStatus(parts[0].err) != peerv1.Outcome_STATUS_NOT_LEADER {
			t.Errorf("%s: %+v", name, parts)
		}
	}
	r.catalog.Expect(map[string]*logv1.Node{"n2": {Generation: 2, Format: 8}})
	if !r.catalog.KnowsFormat() {
		t.Error("it does not know the format with a current table")
	}
}
