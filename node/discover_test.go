package node_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/config"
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

// etcd's data knows a member by its --name, also with --discovery-srv. The node keeps that name,
// and keeps its URL although the name resolves to the same address.
func TestDiscoverySRVConversion(t *testing.T) {
	const peerURL = "http://127.0.0.1:0"
	dir := t.TempDir()
	database := filepath.Join(dir, "member", "snap", "db")
	if err := os.MkdirAll(filepath.Dir(database), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(database, []byte("etcd"), 0o600); err != nil {
		t.Fatal(err)
	}
	convert := func(ctx context.Context, cfg cluster.Config, mark func() (string, error)) error {
		return cluster.Convert(ctx, cfg, func(*cluster.Draft) (c cluster.Conversion, err error) {
			c.Source = api.Source{Converted: true, Members: []api.Founder{{Name: "localhost", URL: peerURL}}}
			c.Mark, err = mark()
			return c, err
		})
	}
	for range 2 {
		s := config.Default()
		s.Name, s.DataDir, s.Discovery.SRV = "localhost", dir, "example.invalid"
		s.ListenClientURLs, s.ListenPeerURLs = "http://127.0.0.1:0", peerURL
		if err := s.Validate(); err != nil {
			t.Fatal(err)
		}
		n := startWith(t, node.Options{Settings: s, Convert: convert, Log: zerolog.Nop()})
		if self := n.Cluster().Status().Members[0]; self.GetName() != "localhost" || self.GetPeerUrl() != peerURL {
			t.Errorf("the node is %v", self)
		}
		if err := n.Stop(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
