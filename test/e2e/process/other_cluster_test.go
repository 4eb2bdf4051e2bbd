package process

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// When a node goes on as a new cluster, it keeps the sessions of the old one, but does not know
// what was granted last. So a holder of the old cluster does not pass for one of the new.
func TestSessionEndsWithItsCluster(t *testing.T) {
	t.Parallel()
	three := startCluster(t, 3)
	ctx := testkit.Within(t, 3*patience)
	session, err := three.client.NewSession(ctx, conclave.WithTTL(patience/2))
	if err != nil {
		t.Fatal(err)
	}
	hold, err := session.Mutex("m").Lock(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range three.nodes {
		n.stop()
	}
	left := three.nodes[0]
	left.by = byVariables // a switch takes no value of its own
	left.set("force-new-cluster", "true")
	left.start()
	left.waitReady()

	select {
	case <-hold.Context().Done():
	case <-ctx.Done():
		t.Fatal("the hold goes on in the new cluster")
	}
	why := context.Cause(session.Context())
	if !errors.Is(why, conclave.ErrSessionLost) || !strings.Contains(why.Error(), "replaced by another one") {
		t.Errorf("the session ended with %v", why)
	}
	// It did not end because the service had forgotten it.
	if lease, err := three.client.GetLease(ctx, session.ID()); err != nil || lease.Remaining < time.Second {
		t.Errorf("the lease in the new cluster: %+v, %v", lease, err)
	}
	next, err := three.client.NewSession(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := next.Close(ctx); err != nil {
		t.Error(err)
	}
}
