package rig

import (
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// Each runs a test against etcd and against Conclave, as subtests of these names.
func Each(t *testing.T, test func(t *testing.T, kind Program)) {
	t.Helper()
	t.Run("etcd", func(t *testing.T) { test(t, Etcd) })
	t.Run("conclave", func(t *testing.T) { test(t, Conclave) })
}

// Start starts an open cluster of n nodes with some flags, and waits until all of them serve.
func Start(t testing.TB, kind Program, n int, flags ...string) *profile.Cluster {
	t.Helper()
	c := Prepare(t, kind, n, flags...)
	testkit.Must(t, c.Serve())
	if kind == Etcd {
		for _, node := range c.Nodes {
			waitSettled(t, node)
		}
	}
	return c
}

// Prepare is Start without starting anything. Nodes of Conclave get an etcd port.
func Prepare(t testing.TB, kind Program, n int, flags ...string) *profile.Cluster {
	t.Helper()
	if kind == Etcd {
		flags = append([]string{"--unsafe-no-fsync"}, flags...)
	}
	return profile.Prepare(t, profile.Config{Open: true, AsEtcd: kind == Etcd, EtcdPort: kind != Etcd, Binary: kind.Path(t), Size: n, Flags: flags})
}
