package cluster_test

import (
	"context"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// slowNamespaces is a machine that takes its time to list the namespaces.
type slowNamespaces struct{ cluster.Machine }

func (m slowNamespaces) Query(ctx context.Context, query *queryv1.Query) (*queryv1.Answer, error) {
	if query.GetListNamespaces() != nil {
		pause.For(ctx, 100*time.Millisecond)
	}
	return m.Machine.Query(ctx, query)
}

// A node that is ready knows that its own program is not an old one, also if it finds the default
// namespace sooner than its own record. Otherwise it refuses what is new.
func TestReadyNodeKnowsItsProgram(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 1, func(c *cluster.Config) {
		c.NewMachine = func(c cluster.MachineConfig) cluster.Machine { return slowNamespaces{newMachine(c)} }
	})
	b := r.join("b")
	if _, err := r.nodes[0].AddMember(within(t), "b", b.PeerURL(), true); err != nil {
		t.Error(err)
	}
}
