package fault

import (
	"context"
	"path/filepath"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// frequentSnapshots are the flags of the faults that call outdate.
var frequentSnapshots = []string{"--snapshot-count", "100"}

// outdate lets the fault last, and then writes so many entries that a node that is down needs a snapshot.
// A light load alone writes too few.
func (s *Scene) outdate(ctx context.Context) error {
	s.wait(ctx)
	c, err := s.aside(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	var writes sync.WaitGroup
	for i := 0; i < 300 && pause.For(ctx, 7*time.Millisecond); i++ {
		writes.Go(func() { _, _ = c.Put(ctx, "k", "v") }) // a concurrent fault may fail it
	}
	writes.Wait()
	return c.Close()
}

// snapshotStorm is F22: a node stays away until it needs a snapshot, and is killed
// while it gets one, now and then twice.
func snapshotStorm(ctx context.Context, s *Scene) error {
	n, release, err := s.one(ctx, 0.3)
	if err != nil {
		return err
	}
	defer release()
	s.begin(n.Name(), s.leads(ctx, n))
	n.Kill()
	if err := s.outdate(ctx); err != nil {
		return err
	}
	for range s.Rand.IntN(3) {
		if err = n.Start(ctx); err != nil {
			return err
		}
		pause.For(ctx, time.Duration(50+s.Rand.IntN(100<<s.Rand.IntN(4)))*time.Millisecond)
		n.Kill()
	}
	return s.revive(ctx, n)
}

// upgrade is F26.
func upgrade(ctx context.Context, s *Scene) error {
	if s.Previous == "" {
		return errNothing
	}
	nodes := s.shuffled()[:1+s.Rand.IntN(len(s.Cluster.Nodes()))]
	return s.restartAll(ctx, "change of", nodes, func(n *rig.Node) string {
		to := s.Previous
		if n.Binary() == s.Previous {
			to = s.Binary
		}
		n.SetBinary(to)
		return n.Name() + "=" + filepath.Base(to)
	})
}
