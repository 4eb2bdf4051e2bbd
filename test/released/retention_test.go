package released

import (
	"errors"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// A node of 0.4.0 ignores the fields for retention, so the SDK checks its response.
func TestOldNodeRejectsRetention(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	c := startCluster(t, 1, launch.Release(t, "0a7823b5"))
	client, err := conclave.Dial(t.Context(), c.urls)
	testkit.Must(t, err)
	defer func() { testkit.Must(t, client.Close()) }()
	testkit.Must(t, client.Queue("q").Set(t.Context(), conclave.MaxRunning(3), conclave.RetainDone(0)))
	for i, option := range []conclave.PolicyOption{conclave.RetainDone(time.Hour), conclave.ExpireDead(time.Hour), conclave.FreeDedupOnDeath(true)} {
		if err := client.Queue("q").Set(t.Context(), option); !errors.Is(err, conclave.ErrNotUpgraded) {
			t.Errorf("option %d: %v", i, err)
		}
	}
}
