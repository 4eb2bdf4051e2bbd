package why

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/api/condition"
	conclave "github.com/conclavehq/conclave/sdk"
)

// askEachTimeout is the longest wait for another node's view. A node waits 1 s for unreachable members.
const askEachTimeout = 2 * time.Second

func isAside(view *conclave.ClusterView) bool {
	return slices.ContainsFunc(view.Members, func(m conclave.MemberView) bool {
		return m.Name == view.Node && condition.Condition(m.Condition).Aside()
	})
}

func serves(view *conclave.ClusterView) bool { return view.HasQuorum && !isAside(view) }

// askEach returns the first view of an endpoint that serves, with a client that lasts as long as ctx. If
// there is none, it returns c and view.
func askEach(ctx context.Context, a *cli.App, c *conclave.Client, view *conclave.ClusterView) (*conclave.Client, *conclave.ClusterView) {
	timeout := askEachTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	asking, found := context.WithTimeout(ctx, timeout)
	defer found()
	var first sync.Once
	var calls sync.WaitGroup
	for i := range a.Endpoints() {
		other, err := a.DialEndpoint(ctx, i)
		if err != nil {
			continue // c has the same settings, so this does not happen
		}
		context.AfterFunc(ctx, func() { _ = other.Close() })
		calls.Go(func() {
			if seen, err := other.ClusterView(asking); err == nil && serves(seen) {
				first.Do(func() { c, view = other, seen })
				found()
			}
		})
	}
	calls.Wait()
	return c, view
}
