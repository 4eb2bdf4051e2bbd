package leader

import (
	"context"
	"sync"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// follow follows Raft's leadership until ctx is done. When this replica becomes the
// leader, follow claims the epoch and then serves commands and expires timers.
func (l *Leader) follow(ctx context.Context) {
	for {
		term, moved := l.raft.Leads()
		if term != 0 {
			l.open(term)
			if l.claim(ctx, term, moved) {
				l.config.Log.Info().Uint64("epoch", term).Msg("this node is now the leader of the shard")
				l.serve()
				var scheduling sync.WaitGroup
				scheduling.Go(func() { l.runSchedules(ctx, moved) })
				scheduling.Go(func() { l.correctSchedules(ctx, moved) })
				l.expire(ctx, moved)
				scheduling.Wait()
			}
			l.shut()
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return
		}
	}
}

// open starts to queue commands for an epoch that is about to be claimed.
func (l *Leader) open(epoch uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.accepting, l.mu.serving, l.mu.epoch = !l.mu.stopped, false, epoch
}

// serve starts to propose commands, once the epoch is claimed.
func (l *Leader) serve() {
	l.mu.Lock()
	l.mu.serving = l.mu.accepting
	l.mu.Unlock()
	l.signal()
}

// shut ends an epoch. Queued commands fail with ErrNotApplied; the log decides those
// that were proposed.
func (l *Leader) shut() {
	l.mu.Lock()
	queue := l.shutLocked()
	l.mu.Unlock()
	for _, batch := range queue {
		batch.decide(nil, ErrNotApplied)
	}
	l.signal()
}

func (l *Leader) shutLocked() []*batch {
	queue := l.mu.queue
	for _, batch := range queue {
		batch.taken = true
	}
	l.mu.queue, l.mu.ops, l.mu.bytes = nil, 0, 0
	l.mu.shares.reset()
	l.mu.flights, l.mu.bytesInFlight = nil, 0
	l.mu.accepting, l.mu.serving = false, false
	l.mu.gather.wanted = 0
	return queue
}

// claim makes the term the shard's epoch (promise T2). It returns false if the
// leadership ends first.
func (l *Leader) claim(ctx context.Context, term uint64, moved <-chan struct{}) bool {
	for {
		claim, state := l.proposeClaim(term)
		if !l.claimDecided(ctx, claim, state, moved) {
			return false
		}
		result, err := claim.outcome(0)
		if err == nil && result.GetClaimEpoch().GetEpoch() == term {
			l.clock.start(result.GetClaimEpoch().GetClockMs())
			return true
		}
		if !pause.Unless(ctx, moved, proposePause) {
			return false
		}
	}
}

// claimDecided waits until a claim is applied or certain never to be. It returns false
// if the leadership ends first.
func (l *Leader) claimDecided(ctx context.Context, claim *batch, state Proposal, moved <-chan struct{}) bool {
	var said <-chan dragonboat.RequestResult
	if state != nil {
		said = state.ResultC()
	}
	for {
		select {
		case <-claim.done:
			return true
		case result := <-said:
			said = nil
			state.Release()
			if result.Dropped() {
				l.refuse(claim)
			}
		case <-moved:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// proposeClaim proposes a claim ahead of the queue, which waits for it.
func (l *Leader) proposeClaim(epoch uint64) (*batch, Proposal) {
	claim := newBatch()
	claim.taken = true
	claim.add(l.encodeCommand(&logv1.Command{Body: &logv1.Command_ClaimEpoch{
		ClaimEpoch: &logv1.ClaimEpoch{Epoch: epoch, Node: l.config.Node},
	}}))
	l.mu.Lock()
	l.registerLocked(claim, epoch)
	l.mu.Unlock()
	// A claim states no format: any binary must find it as the entry's first command.
	claim.stamp = l.state.Clock()
	state, err := l.raft.Propose(claim.encode(nil, l.config.Time.Now()))
	if err != nil {
		l.refuse(claim)
		return claim, nil
	}
	return claim, state
}
