package released

import (
	"errors"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/node"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// The default retention, which is shortened here, applies only to namespaces that are created after an upgrade from 0.6.0.
//
// Promise U1.
func TestUpgradeKeepsTheHistory(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old := startCluster(t, 1, launch.Release(t, "27a87827")).nodes[0]
	testkit.Must(t, old.Stop())
	s := config.Default()
	s.Name, s.DataDir, s.ListenPeerURLs, s.ListenClientURLs, s.ListenEtcdURLs = nodeName(0), old.Dir, old.PeerURL, "http://127.0.0.1:0", ""
	s.AutoCompactionRetention = "100ms"
	testkit.Must(t, s.Validate())
	n := testkit.Value(node.Start(t.Context(), node.Options{Settings: s, Log: zerolog.Nop()}))(t)
	defer func() { testkit.Must(t, n.Stop(t.Context())) }()
	<-n.Ready()
	testkit.Value(n.Cluster().Upgrades().Finalize(t.Context()))(t)

	// overwrite returns a function that reads the first of two revisions.
	overwrite := func(namespace string) func() error {
		c := testkit.Value(conclave.Dial(t.Context(), n.URLs(), conclave.WithNamespace(namespace)))(t)
		t.Cleanup(func() { _ = c.Close() })
		if namespace != "default" {
			testkit.Value(c.CreateNamespace(t.Context(), namespace))(t)
		}
		first := testkit.Value(c.Put(t.Context(), "k", "old"))(t)
		testkit.Value(c.Put(t.Context(), "k", "new"))(t)
		return func() error {
			_, err := c.Get(t.Context(), "k", conclave.AtRevision(first))
			return err
		}
	}
	kept := overwrite("default")
	for _, namespace := range []string{"first", "second"} {
		read := overwrite(namespace)
		testkit.Until(t, launch.Patience, "the compaction", func() bool { return errors.Is(read(), conclave.ErrCompacted) })
	}
	testkit.Must(t, kept())
}
