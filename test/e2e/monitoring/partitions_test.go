package monitoring

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// joinGroup makes a session a member of a group of four. Its calls ignore their signal until the test ends.
func joinGroup(t *testing.T, s *conclave.Session, name string) {
	inBackground(t, func(ctx context.Context) {
		_ = s.Partitions(name, 4).DoEach(ctx, func(context.Context, conclave.Partition) error { // a test may remove it
			<-ctx.Done()
			return nil
		})
	})
}

// awaitGroup returns the unowned partitions, once a node has sampled a group.
func awaitGroup(t *testing.T, c *profile.Cluster, n *profile.Node) (unowned float64) {
	testkit.Until(t, launch.Patience, "the gauge of a group", func() bool {
		var series int
		unowned, series = scrape(t, c, n).sum("conclave_partitions_unowned")
		return series > 0
	})
	return unowned
}

func TestUnownedPartitions(t *testing.T) {
	t.Parallel()
	c, ctx := profile.ForTest(t, profile.Config{}), t.Context()
	finding := func() string {
		all := testkit.Value(c.Root.Overview(ctx))(t).Findings
		if i := slices.IndexFunc(all, func(f conclave.Finding) bool { return f.Kind == "unowned_partitions" }); i >= 0 {
			return fmt.Sprint(all[i].Summary)
		}
		return ""
	}
	session := func() *conclave.Session { return testkit.Value(c.Root.NewSession(ctx, conclave.WithTTL(time.Hour)))(t) }
	first, second := session(), session()
	for i, s := range []*conclave.Session{first, second} {
		joinGroup(t, s, "g")
		testkit.Until(t, launch.Patience, "a quota", func() bool {
			if found := finding(); found != "" {
				t.Fatalf("a group that settles or rebalances has the finding %q", found)
			}
			members := testkit.Value(c.Root.Group("g").Info(ctx))(t).Members
			return len(members) > i && members[i].Quota > 0
		})
	}
	if unowned := awaitGroup(t, c, c.Nodes[0]); unowned != 0 {
		t.Errorf("%v partitions count as unowned", unowned)
	}

	unowned := func(text string) {
		testkit.Until(t, launch.Patience, text, func() bool { return strings.Contains(finding(), text) })
		await(t, c, c.Nodes[0], 4, "conclave_partitions_unowned")
	}
	testkit.Must(t, c.Root.Group("g").Break(ctx, first.ID(), "hangs", "ada"))
	unowned("4 partitions have no owner")
	testkit.Value(c.Root.RevokeLease(ctx, second.ID(), "gone"))(t)
	testkit.Value(c.Root.RevokeLease(ctx, first.ID(), "gone"))(t)
	unowned("No partition of")
}
