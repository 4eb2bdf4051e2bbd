package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// maxBallast is the number of steps after which the limit must have been reached.
	maxBallast = 200
	// ballastTimeout limits one attempt of a step.
	ballastTimeout = 5 * time.Second
)

// stateLimit is F34. Leased keys fill the nodes' memory. Most of them stay for the next injection.
func stateLimit(ctx context.Context, s *Scene) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	c, err := s.Cluster.Dial(ctx, conclave.WithNamespace(Aside), conclave.WithoutPipeline())
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	work, err := s.newBacklog(ctx)
	if err != nil {
		return err
	}
	defer work.close(ctx)
	lease, err := c.GrantLease(ctx, conclave.WithTTL(time.Hour))
	s.begin("all nodes", false)
	steps := 0
	for ; err == nil && steps < maxBallast; steps++ {
		err = addBallast(ctx, c, lease, steps)
		// One rejection is not enough: a replica that catches up can pass through the limit.
		if errors.Is(err, conclave.ErrNoSpace) && pause.For(ctx, time.Second) {
			err = addBallast(ctx, c, lease, steps)
		}
	}
	if !errors.Is(err, conclave.ErrNoSpace) {
		return errors.Join(errors.New("the memory limit was not reached"), err)
	}
	work.drain(ctx, "memory limit")
	s.wait(ctx)
	// Two more steps leave room for the workloads.
	for spare := 2; spare > 0 && steps > 0; pause.For(ctx, 150*time.Millisecond) {
		steps--
		if _, err := c.Delete(ctx, ballast(steps), conclave.WithPrefix()); err != nil && !errors.Is(err, conclave.ErrNoSpace) {
			return err
		}
		if _, err := c.Put(ctx, "probe", "", conclave.WithLease(lease)); err == nil {
			spare--
		}
	}
	return nil
}

func ballast(step int) string { return fmt.Sprintf("ballast/%d/", step) }

// addBallast adds half a MiB of keys, unless an earlier injection has left them.
func addBallast(ctx context.Context, c *conclave.Client, lease conclave.LeaseID, step int) error {
	if _, err := c.Get(ctx, ballast(step)); err == nil {
		return nil
	}
	puts := []conclave.Op{conclave.OpPut(ballast(step), "")}
	for i := range 127 {
		puts = append(puts, conclave.OpPut(fmt.Sprint(ballast(step), strings.Repeat("x", 4000), i), "", conclave.WithLease(lease)))
	}
	for {
		// After an unknown outcome, the SDK resends a rejected request for as long as the limit lasts.
		bounded, cancel := context.WithTimeout(ctx, ballastTimeout)
		_, err := c.Txn().Then(puts...).Commit(bounded)
		timedOut := bounded.Err() != nil
		cancel()
		// Nodes measure their state ten times per second.
		if !pause.For(ctx, 30*time.Millisecond) || !timedOut || errors.Is(err, conclave.ErrNoSpace) {
			return err
		}
	}
}
