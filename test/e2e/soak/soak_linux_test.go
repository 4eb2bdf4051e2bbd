// Package soak runs mixed loads in the production profile, and checks that the nodes' resource use
// stays flat. It has only tests. `make soak` runs it for 45 minutes.
package soak

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

var duration = flag.Duration("duration", 30*time.Second, "how long the load runs; trends are checked from "+trendsFrom.String())

const (
	// trendsFrom is the shortest run whose first third fills the buffers.
	trendsFrom = 15 * time.Minute
	// outage is how long a follower is stopped. The others compact their logs meanwhile.
	outage = 10 * time.Second
	// rebuilt is what a node logs after it has received a snapshot.
	rebuilt = "replaced the state with a snapshot from the leader"
)

// soak is one run. Its goroutines stop when ctx ends.
type soak struct {
	*profile.Cluster
	t       *testing.T
	ctx     context.Context
	running sync.WaitGroup
}

func TestSoak(t *testing.T) {
	t.Parallel()
	s := &soak{t: t, Cluster: profile.ForTest(t, profile.Config{Flags: []string{"--snapshot-count=500"}})}
	ctx, stop := context.WithCancel(t.Context())
	s.ctx = ctx
	defer s.running.Wait()
	defer stop()

	held := s.holdLocks()
	s.startLoads()
	// The last node is the one that stops, so that the others' use covers the whole run.
	follower, all := s.Nodes[profile.Nodes-1], make([][]usage, profile.Nodes)
	snapshots, period := 0, min(*duration/3, 3*time.Minute)
	for began := time.Now(); time.Since(began) < *duration && !t.Failed(); {
		for next := time.Now().Add(period - outage); pause.For(ctx, time.Second); {
			s.checkHeld(held)
			for i, n := range s.Nodes {
				all[i] = append(all[i], s.usageOf(n))
			}
			if time.Now().After(next) {
				break
			}
		}
		snapshots += s.interrupt(follower)
		t.Logf("after %s: %v", time.Since(began).Round(time.Second), last(all))
	}
	stop()
	s.running.Wait()

	s.checkHeld(held)
	if t.Logf("%s caught up by snapshot %d times", follower.Name, snapshots); snapshots == 0 {
		t.Error("want at least once")
	}
	s.compareHashes()
	s.checkUsage(all)
}

// holdLocks takes locks in sessions with the default TTL, which must last until the end.
func (s *soak) holdLocks() (held []*conclave.Hold) {
	for _, port := range profile.Ports() {
		c := s.loggingClient(port, profile.Lock)
		for range 100 {
			hold, err := s.session(c).Mutex(fmt.Sprint("held/", len(held))).Lock(s.ctx)
			if err != nil {
				s.t.Fatal(err)
			}
			held = append(held, hold)
		}
	}
	return held
}

// loggingClient returns a client whose warnings, such as failed renewals, go to the test's log.
func (s *soak) loggingClient(port profile.Port, tasks ...profile.Task) *conclave.Client {
	user, err := s.User(s.ctx, tasks...)
	if err != nil {
		s.t.Fatal(err)
	}
	log := slog.New(slog.NewTextHandler(s.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	c, err := s.Dial(s.ctx, port, user, conclave.WithLogger(log.With("port", port)))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = c.Close() }) // the test may have failed with a node stopped
	return c
}

// checkHeld ends the run at the first lost lock, so that the nodes' logs end with its cause.
func (s *soak) checkHeld(held []*conclave.Hold) {
	for _, hold := range held {
		if !hold.Held() {
			s.t.Fatalf("%s was lost by %s: %v", hold.Name(), time.Now().UTC().Format(time.TimeOnly), context.Cause(hold.Context()))
		}
	}
}

func (s *soak) session(c *conclave.Client) *conclave.Session {
	session, err := c.NewSession(s.ctx)
	if err != nil {
		s.t.Fatal(err)
	}
	return session
}

// interrupt stops a node for a while, and returns how many snapshots it needed to catch up.
func (s *soak) interrupt(n *profile.Node) int {
	if err := n.Stop(); err != nil {
		s.t.Fatal(err)
	}
	pause.For(s.ctx, outage)
	if err := n.Restart(); err != nil {
		s.t.Fatal(err)
	}
	s.compareHashes() // waits until it has caught up
	return strings.Count(n.Output(), rebuilt)
}

func (s *soak) compareHashes() {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	if err := s.EqualHashes(ctx); err != nil {
		s.t.Fatal(err)
	}
}
