package cluster_test

import (
	"testing"

	"github.com/conclavehq/conclave/cluster"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// An operator stops the next node once the new one no longer reports that it is a learner.
func TestJoiningNodeIsALearner(t *testing.T) {
	for node, want := range map[*logv1.Node]bool{
		{}:                                    false,
		{JoinsAsLearner: true}:                false,
		{JoinsAsLearner: true, Learner: true}: true,
		{JoinsAsLearner: true, Stage: logv1.Node_STAGE_ADDING}: true,
	} {
		if got := (cluster.Status{Members: []*logv1.Node{node}}).IsLearner(); got != want {
			t.Errorf("%v is a learner: %v, want %v", node, got, want)
		}
	}
}
