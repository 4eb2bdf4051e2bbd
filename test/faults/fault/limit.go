package fault

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/script"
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
	if err := coordinateAtLimit(ctx, c, lease); err != nil && ctx.Err() == nil {
		s.complain("at the memory limit, %v", err)
	}
	work.drain(ctx, "memory limit")
	s.wait(ctx)
	// Two more steps leave room for the workloads.
	for spare := 2; spare > 0 && steps > 0; pause.For(ctx, 150*time.Millisecond) {
		steps--
		if _, err := c.Delete(ctx, ballast(steps), conclave.WithPrefix()); err != nil && !errors.Is(err, conclave.ErrNoSpace) {
			return err
		}
		if _, err := c.Queue("probe").Enqueue(ctx, nil, conclave.WithDedup("probe")); err == nil { // new jobs are accepted last
			spare--
		}
	}
	return nil
}

// coordinateAtLimit checks guarantee S8 in the namespace of the ballast, which is far from critical.
func coordinateAtLimit(ctx context.Context, c *conclave.Client, lease conclave.LeaseID) error {
	ctx, cancel := context.WithTimeout(ctx, drainBound)
	defer cancel()
	return script.Run(func() {
		var check script.Checks
		try := func(op conclave.Op) error {
			ctx, cancel := context.WithTimeout(ctx, time.Second) // see addBallast
			defer cancel()
			_, err := c.Txn().Then(op).Commit(ctx)
			return err
		}
		// A move can take the namespace away from the full nodes.
		full := func() bool {
			return errors.Is(try(conclave.OpPut("probe", "", conclave.WithLease(lease))), conclave.ErrNoSpace)
		}
		check.Require("S8", !full() || try(conclave.OpEnqueue("q", nil)) != nil || !full(), "a job was accepted")
		session, err := c.NewSession(ctx, conclave.WithTTL(time.Minute))
		check.Accepted("S8", "a new session", err)
		defer func() { _ = session.Close(ctx) }() // it would also expire
		name := fmt.Sprint("at-limit-", session.ID())
		_, err = session.Mutex(name).Lock(ctx)
		check.Accepted("S8", "a lock", err)
		check.Accepted("S8", "a campaign", session.Election(name).Lead(ctx, "", func(context.Context, *conclave.Term) error { return nil }))
		_, err = session.Register(ctx, conclave.Instance{Service: name, ID: "i", Address: "127.0.0.1:1"})
		check.Accepted("S8", "a registration", err)
		_, err = c.Counter(name).Add(ctx, 1)
		check.Accepted("S8", "a new counter", err)
	})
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
