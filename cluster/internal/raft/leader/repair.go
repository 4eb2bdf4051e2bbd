package leader

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// proposePause is how long a proposal waits after Raft was too busy for it or
	// dropped it during a leader transfer.
	proposePause = 10 * time.Millisecond
	// lookPause is how often repair checks whether Raft dropped a batch in flight, as
	// it does only in a leader transfer.
	lookPause = 50 * time.Millisecond
)

// repair retries batches that Raft did not accept, or dropped later, until ctx is done.
// No other goroutine has time to wait for that.
func (l *Leader) repair(ctx context.Context) {
	timer := time.NewTimer(lookPause)
	defer timer.Stop()
	for ctx.Err() == nil {
		for l.anyStalled() {
			l.retry(ctx)
		}
		l.flush()
		var look <-chan time.Time
		if l.anyInFlight() {
			timer.Reset(lookPause)
			look = timer.C
		}
		select {
		case <-ctx.Done():
		case <-l.wake:
		case <-look:
		}
	}
}

// anyStalled reports whether batches must be proposed again. If so, the caller becomes the proposing
// goroutine. A dropped batch stalls those after it too, because the state machine skips them.
func (l *Leader) anyStalled() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.proposing {
		return len(l.mu.stalled) > 0
	}
	for i := range l.mu.flights {
		f := &l.mu.flights[i]
		if dropped := f.dropped(); dropped || len(l.mu.stalled) > 0 {
			f.batch.inLog = !dropped || f.batch.repeated
			l.mu.stalled = append(l.mu.stalled, f.batch)
		}
	}
	for _, b := range l.mu.stalled {
		b.repeated = b.inLog
		l.landedLocked(b)
	}
	l.mu.proposing, l.mu.stall = len(l.mu.stalled) > 0, dragonboat.ErrShardNotReady
	return l.mu.proposing
}

// dropped reports whether Raft dropped the entry. Other results are ignored: the
// outcome arrives with the applied entry, and a timeout only means that there is none
// yet.
func (f *flight) dropped() bool {
	if f.state == nil {
		return false
	}
	select {
	case result := <-f.state.ResultC():
		f.state.Release()
		f.state = nil
		return result.Dropped()
	default:
		return false
	}
}

// retry proposes the stalled batches in order, until Raft has accepted all, their epoch ends or Raft
// returns a permanent error.
func (l *Leader) retry(ctx context.Context) {
	l.mu.Lock()
	cause := l.mu.stall
	l.mu.Unlock()
	for cause != nil {
		if !errors.Is(cause, dragonboat.ErrSystemBusy) && !errors.Is(cause, dragonboat.ErrShardNotReady) {
			break
		}
		l.retries.Info().Err(cause).Msg("Raft did not accept a log entry; retrying")
		if !pause.For(ctx, proposePause) {
			break
		}
		cause = l.proposeStalled()
	}
	l.mu.Lock()
	rest := l.mu.stalled
	l.mu.stalled, l.mu.proposing = nil, false
	l.mu.Unlock()
	for _, b := range rest {
		if !b.inLog { // else the log decides it
			l.refuse(b)
		}
	}
}

// proposeStalled proposes stalled batches until Raft returns an error or their epoch has ended.
func (l *Leader) proposeStalled() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		l.mu.stalled = slices.DeleteFunc(l.mu.stalled, func(b *batch) bool { return l.mu.undecided[b.id] == nil })
		if len(l.mu.stalled) == 0 || !l.currentLocked(l.mu.stalled[0]) {
			return nil
		}
		next := l.mu.stalled[0]
		l.mu.Unlock()
		state, err := l.raft.Propose(l.encode(next))
		l.mu.Lock()
		if err != nil {
			return err
		}
		l.mu.stalled = l.mu.stalled[1:]
		l.tookOffLocked(next, state)
	}
}

// anyInFlight reports whether a batch is in flight, and records whether repair has to
// check the flights.
func (l *Leader) anyInFlight() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.looking = len(l.mu.flights) > 0
	return l.mu.looking
}
