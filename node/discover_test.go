package node_test

import (
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/node"
)

// With --discovery-srv, a node keeps the name of its first start, and needs no SRV records to restart.
func TestDiscoverySRVRestart(t *testing.T) {
	s := settings(t)
	s.Name, s.InitialCluster = "localhost", ""
	for _, domain := range []string{"", "example.invalid"} {
		s.Discovery.SRV = domain
		if err := s.Validate(); err != nil {
			t.Fatal(err)
		}
		n := startWith(t, node.Options{Settings: s, Log: zerolog.Nop()})
		if name := n.Cluster().Status().Name; name != "localhost" {
			t.Errorf("the node is %q", name)
		}
		if err := n.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
