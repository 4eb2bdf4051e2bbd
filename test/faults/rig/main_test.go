//go:build linux

package rig

import (
	"context"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/rig/launch"
)

func TestMain(m *testing.M) {
	Enter()
	m.Run()
}

// start starts a cluster that ends with the test.
func start(t testing.TB, cfg Config) *Cluster {
	t.Helper()
	if err := Capable(); err != nil {
		t.Skip(err)
	}
	cfg.Binary, cfg.Dir = launch.Conclave.Path(t), t.TempDir()
	if cfg.Nodes == 0 {
		cfg.Nodes = 3
	}
	c, err := Start(within(t, 2*time.Minute), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		for _, n := range c.Nodes() {
			if t.Failed() {
				t.Logf("what %s logged last: %q", n.Name(), n.LastLog(20))
			}
		}
	})
	return c
}

// within is the test's context with a bound.
func within(t testing.TB, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// must fails the test if there is an error.
