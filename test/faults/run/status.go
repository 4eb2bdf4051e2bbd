package run

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/faults/rig"
)

const (
	// unexplainedStall is how long writes may fail or wait without a finding in the status. An election
	// takes less.
	unexplainedStall = 2500 * time.Millisecond
	probePause       = 500 * time.Millisecond
	// statusTimeout includes the second that a node waits for a member.
	statusTimeout = 1500 * time.Millisecond
)

// startStatusChecks checks each node's status until the returned function is called. A real run has no
// such check, because a busy machine also stalls writes.
func (r *run) startStatusChecks(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var checks sync.WaitGroup
	for _, n := range r.cluster.Nodes() {
		if r.spec.Sim != nil {
			checks.Go(func() { r.checkStatus(ctx, n) })
		}
	}
	return func() {
		cancel()
		checks.Wait()
	}
}

// checkStatus writes to the workloads' namespace through one node. While that makes no progress, the
// node's status must fail or have a finding.
func (r *run) checkStatus(ctx context.Context, n *rig.Node) {
	complain := func(reason string) {
		now := r.history.Now()
		r.history.Add(history.Record{Kind: history.Complaint, Key: "status of " + n.Name(), Call: now, Return: now, Reason: reason})
	}
	c, err := r.cluster.DialNode(ctx, n)
	if err != nil {
		complain(err.Error())
		return
	}
	defer func() { _ = c.Close() }()
	var progress atomic.Int64
	var writer sync.WaitGroup
	defer writer.Wait()
	writer.Go(func() {
		// Attempts overlap. A pause after a failed one could miss the recovery between two short faults.
		for pause.For(ctx, probePause) {
			writer.Go(func() {
				attempt, cancel := context.WithTimeout(ctx, statusTimeout) // ends the SDK's backoff
				defer cancel()
				if _, err := c.Counter("status-probe").Add(attempt, 1); err == nil {
					progress.Store(int64(r.history.Now()))
				}
			})
		}
	})
	for explained := r.history.Now(); pause.For(ctx, probePause); {
		since := func() time.Duration {
			return r.history.Now() - max(explained, time.Duration(progress.Load())) - probePause
		}
		switch {
		case r.history.Now()-time.Duration(progress.Load()) < 2*probePause:
		case hasFinding(ctx, c):
			explained = r.history.Now()
		case n.PausedWithin(unexplainedStall): // its status was unavailable, even if no call timed out
		case since() > unexplainedStall:
			complain(fmt.Sprintf("no write has succeeded for %v, and nothing needs attention", since()))
			return
		}
	}
}

// hasFinding reports whether the status fails, or has a finding that can explain a stall.
func hasFinding(ctx context.Context, c *conclave.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	view, err := c.ClusterView(ctx)
	if err == nil && view.HasQuorum && len(view.Problems) == 0 && !strings.Contains(fmt.Sprint(view.Warnings), "do not respond") {
		_, err = c.Overview(ctx)
		return err != nil
	}
	return true
}
