package fault

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/faults/disk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/rig/link"
)

const (
	// wideArea is the one-way delay between nodes in F32, and readers the number of its clients.
	wideArea = 40 * time.Millisecond
	readers  = 24
	// joinTimeout is how long the node may take to join.
	joinTimeout = 30 * time.Second
)

// soleVoter is F31: all nodes but the leader become learners, and a write to the voter's disk stalls
// and then fails. After its restart, the learners must follow it again.
func soleVoter(ctx context.Context, s *Scene) error {
	if len(s.Cluster.Nodes()) == 1 {
		return errNothing
	}
	voter, err := s.Cluster.Leader(ctx)
	if err != nil {
		return err
	}
	// The cluster time follows the only voter, so T7 requires that its clock is correct.
	if err := s.correctClock(voter); err != nil {
		return fmt.Errorf("correcting the clock of %s: %w", voter.Name(), err)
	}
	learners := s.others(voter)
	s.begin(names(learners)+" follow "+voter.Name(), false)
	for _, n := range learners {
		if err := s.remove(ctx, n, s.repeat); err != nil {
			return err
		}
	}
	for _, n := range learners {
		if err := s.add(ctx, n, true, s.repeat); err != nil {
			return err
		}
		if err := n.Start(ctx); err != nil {
			return err
		}
	}
	if err := s.Cluster.Healthy(ctx); err != nil {
		return fmt.Errorf("the learners do not catch up: %w", err)
	}
	if err := s.failWrite(ctx, voter); err != nil {
		return err
	}
	if err := s.Cluster.Healthy(ctx); err != nil {
		return fmt.Errorf("the learners do not follow the restarted voter: %w", err)
	}
	for _, n := range learners {
		if err := s.repeat(ctx, n, func(ctx context.Context) error { return s.Client.PromoteMember(ctx, n.Name()) }); err != nil {
			return fmt.Errorf("promoting %s: %w", n.Name(), err)
		}
	}
	return nil
}

// failWrite makes a leader's next write fail after a stall, and restarts the node once it has exited.
func (s *Scene) failWrite(ctx context.Context, n *rig.Node) error {
	injector, err := n.Disk().Inject(n.PID(), disk.Injection{Calls: []string{"write"}, Errno: unix.EIO, Delay: s.Hold})
	if err != nil {
		return err
	}
	err = s.untilItEnds(ctx, n, injector, true, s.Hold+5*time.Second)
	if IsNothing(err) {
		return fmt.Errorf("%s made no write that could fail", n.Name())
	}
	return err
}

// joinUnderReads is F32: a follower is removed, and joins again over a wide-area network while the
// leader always has a ReadIndex pending. It starts after the leader's first attempt to reach it.
func joinUnderReads(ctx context.Context, s *Scene) (err error) {
	n, release, err := s.one(ctx, 0)
	if err != nil {
		return err
	}
	defer release()
	s.begin(n.Name(), false)
	if err := s.remove(ctx, n, s.repeat); err != nil {
		return err
	}
	if err := s.betweenNodes(link.Rule{Delay: wideArea}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.betweenNodes(link.Rule{})) }()
	defer s.readSteadily(ctx)()

	if err := s.add(ctx, n, false, s.repeat); err != nil {
		return err
	}
	pause.For(ctx, time.Second+s.Hold)
	if err := n.Start(ctx); err != nil {
		return err
	}
	joining, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	if err := s.repeat(joining, n, func(ctx context.Context) error { return s.votes(ctx, n) }); err != nil && ctx.Err() == nil {
		s.complain("%s did not join within %v under linearizable reads: %v", n.Name(), joinTimeout, err)
		return nil
	}
	return s.revive(ctx, n)
}

// betweenNodes gives all directions between nodes a rule.
func (s *Scene) betweenNodes(rule link.Rule) error {
	rules := make(map[link.Way]link.Rule)
	for _, from := range s.Cluster.Nodes() {
		for _, to := range s.others(from) {
			rules[link.Way{From: from.Name(), To: to.Name()}] = rule
		}
	}
	return s.Cluster.Network().SetAll(rules)
}

// readSteadily keeps linearizable reads in flight until stop is called.
func (s *Scene) readSteadily(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var reads sync.WaitGroup
	for range readers {
		pauses := rand.New(rand.NewPCG(s.Rand.Uint64(), s.Rand.Uint64()))
		reads.Go(func() {
			// Without random pauses, the readers would fall into step and leave gaps.
			for pause.For(ctx, time.Duration(pauses.Int64N(int64(4*wideArea)))) {
				_, _ = s.Client.Get(ctx, "faults/absent") // only load: the workloads check reads
			}
		})
	}
	return func() {
		cancel()
		reads.Wait()
	}
}
