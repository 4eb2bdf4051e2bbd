package leader

import (
	"runtime"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Applied delivers the results of a batch. It must be called for each applied batch of the
// shard, including other nodes', in log order. Unless the next entry waits for the
// callers of this one, it is proposed before they wake up.
func (l *Leader) Applied(id uint64, results []*logv1.Result) {
	for _, result := range results {
		if claim := result.GetClaimEpoch(); claim != nil && result.GetRefusal() == nil {
			defer l.claimed(claim.GetEpoch())
		}
	}
	l.mu.Lock()
	batch := l.mu.undecided[id]
	if batch != nil {
		delete(l.mu.undecided, id)
		l.landedLocked(batch)
		l.observeLocked(batch, results)
	}
	l.mu.Unlock()
	if batch != nil {
		l.flush()
		batch.decide(results, nil)
		if len(results) == 1 && l.idle() {
			// Let a single caller run before Raft's workers look for more work.
			runtime.Gosched()
		}
	}
}

// observeLocked adapts the window and the wait for callers to a batch that was applied.
func (l *Leader) observeLocked(applied *batch, results []*logv1.Result) {
	took, back := time.Since(applied.since), 0
	if !applied.since.IsZero() { // else it is a claim
		l.mu.window.Observe(took)
	}
	if applied.urgency != entry.Routine && l.mu.window.Size(l.config.RoundTrip()) == 1 {
		back = callers(results)
	}
	l.mu.gather.begin(back, l.mu.ops, took, l.gathered)
}

// gathered is called when an entry has waited long enough for more commands.
func (l *Leader) gathered() {
	l.mu.Lock()
	l.mu.gather.end()
	l.mu.Unlock()
	l.flush()
}

// Abandon decides all proposed batches with api.ErrOutcomeUnknown.
func (l *Leader) Abandon() {
	l.decideWhere(api.ErrOutcomeUnknown, func(*batch) bool { return true })
}

// claimed is called, in log order, when the claim of an epoch was applied. Batches of
// earlier epochs that are not applied by then will be refused (promise T2), so their
// callers can safely retry.
func (l *Leader) claimed(epoch uint64) {
	l.decideWhere(ErrNotApplied, func(batch *batch) bool { return batch.epoch < epoch })
}

// refuse decides a batch that Raft did not accept.
func (l *Leader) refuse(batch *batch) {
	l.mu.Lock()
	_, undecided := l.mu.undecided[batch.id]
	delete(l.mu.undecided, batch.id)
	l.landedLocked(batch)
	l.mu.Unlock()
	if undecided {
		batch.decide(nil, ErrNotApplied)
	}
}

func (l *Leader) decideWhere(err error, match func(*batch) bool) {
	l.mu.Lock()
	var decided []*batch
	for id, batch := range l.mu.undecided {
		if match(batch) {
			decided = append(decided, batch)
			delete(l.mu.undecided, id)
			l.landedLocked(batch)
		}
	}
	l.mu.Unlock()
	for _, batch := range decided {
		batch.decide(nil, err)
	}
	l.signal()
}

// idle reports whether no batch is in flight or queued.
func (l *Leader) idle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.mu.flights) == 0 && len(l.mu.queue) == 0 && !l.mu.proposing
}
