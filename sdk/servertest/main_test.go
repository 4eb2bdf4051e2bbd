package servertest

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/conclavehq/conclave/embed"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

// patience bounds the wait for a condition.
const patience = 20 * time.Second

// endpoints are those of a node that all tests of this package
// share, so each uses different names. They need no dial options.
var endpoints []string

// production is the shared cluster if the production profile is selected. Tests that use dial,
// alone and open need not know of it.
var production *profile.Cluster

func TestMain(m *testing.M) {
	main := func() {
		code, err := run(m)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
		os.Exit(code)
	}
	if profile.Selected() { // its nodes are processes
		testtier.EachTimed(m)
		main()
	}
	simtest.Each(m, main)
}

func run(m *testing.M) (code int, err error) {
	before, start := goleak.IgnoreCurrent(), startNode
	if profile.Selected() {
		start = startProduction
	}
	stop, err := start()
	if err != nil {
		return 0, err
	}
	code = m.Run()
	if err := stop(); err != nil {
		return code, err
	}
	return code, goleak.Find(before) // also after a failure; see leaks.Run
}

func startNode() (stop func() error, err error) {
	dir, err := os.MkdirTemp("", "conclave-sdk")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	node, err := embed.Start(ctx, embed.Config{Dir: dir})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	endpoints = node.Endpoints()
	return func() error { return errors.Join(node.Stop(), os.RemoveAll(dir)) }, nil
}

func startProduction() (stop func() error, err error) {
	if production, err = profile.Start(profile.Config{}); err != nil {
		return nil, err
	}
	url, stopSidecar, err := production.Sidecar(production.Endpoints(profile.EtcdPort)[0], profile.Root())
	if err != nil {
		return nil, errors.Join(err, production.Close())
	}
	endpoints = []string{url}
	return func() error {
		stopSidecar()
		return production.Close()
	}, nil
}

// holders maps each client from dial to the one on which open opens its sessions.
var holders sync.Map

// dial returns a client of the shared node. In the production profile it is root's, and open uses a
// second client on the other port, with the smallest role for each recipe.
func dial(t testing.TB, opts ...conclave.Option) *conclave.Client {
	t.Helper()
	closing := func(c *conclave.Client, err error) *conclave.Client {
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	if production == nil {
		return closing(conclave.Dial(t.Context(), endpoints, opts...))
	}
	holder, err := production.User(t.Context(), profile.Lock, profile.Campaign, profile.Work,
		profile.EnterBarriers, profile.JoinPartitions, profile.Register, profile.ReadCounters)
	if err != nil {
		t.Fatal(err)
	}
	ports, i := profile.Ports(), crc32.ChecksumIEEE([]byte(t.Name()))%2
	c := closing(production.Dial(t.Context(), ports[i], profile.Root(), opts...))
	holders.Store(c, closing(production.Dial(t.Context(), ports[1-i], holder, opts...)))
	return c
}

// holderOf returns the client of the sessions that open opens for c.
func holderOf(c *conclave.Client) *conclave.Client {
	if holder, ok := holders.Load(c); ok {
		return holder.(*conclave.Client)
	}
	return c
}

// reading makes open use c itself, for a test whose sessions need the read permission.
func reading(c *conclave.Client) *conclave.Client {
	holders.Delete(c)
	return c
}
