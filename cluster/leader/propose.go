package leader

import "time"

// maxInFlight is how many entries of one shard may be proposed but not yet applied.
// Meanwhile the next batch fills, so entries grow under load.
const maxInFlight = 1

// flight is a batch that Raft has accepted.
type flight struct {
	batch *batch
	state Proposal // nil once Raft has reported its result
}

// flush proposes queued batches while fewer than maxInFlight are in flight. The
// goroutines that submit commands and decide batches call it, because switching to
// another goroutine costs as much as the rest of the way to Raft. One of them at a time
// proposes for all.
func (l *Leader) flush() {
	for {
		next := l.dequeue()
		if next == nil {
			return
		}
		state, err := l.raft.Propose(l.encode(next))
		l.launched(next, state, err)
	}
}

// dequeue takes the oldest batch off the queue for the caller to propose. It returns
// nil if the queue is empty, the limit in flight is reached, or another goroutine
// proposes.
func (l *Leader) dequeue() *batch {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.mu.serving && !l.mu.held && !l.mu.proposing && len(l.mu.flights) < maxInFlight && len(l.mu.queue) > 0 {
		if len(l.mu.queue) == 1 && l.mu.gather.waits(l.mu.ops) {
			return nil
		}
		next := l.mu.queue[0]
		l.mu.queue[0] = nil
		l.mu.queue = l.mu.queue[1:]
		l.mu.gather.wanted = 0
		next.taken = true
		n := countLive(next.commands)
		l.mu.ops -= n
		l.mu.bytes -= next.bytes
		if n > 0 {
			l.registerLocked(next, l.mu.epoch)
			l.mu.proposing, next.since = true, time.Now()
			return next
		}
		next.decide(nil, ErrNotApplied) // all of its callers gave up
	}
	return nil
}

func (l *Leader) registerLocked(batch *batch, epoch uint64) {
	l.mu.nextID++
	batch.id, batch.epoch = l.mu.nextID, epoch
	l.mu.undecided[batch.id] = batch
}

// encode returns the entry of a batch, in the buffer of the proposing goroutine.
func (l *Leader) encode(next *batch) []byte {
	if cap(l.buffer) > 2*MaxBatchBytes {
		l.buffer = nil
	}
	l.buffer = next.encode(l.buffer[:0], l.stamp(next), l.config.Format())
	return l.buffer
}

// stamp returns the log clock of the next entry. It is rounded up, so if a lease ends by then, stamp
// first waits for the rest of the millisecond: the lease must not end early (promise T3).
func (l *Leader) stamp(next *batch) int64 {
	stamp := l.clock.stamp()
	if due, ok := l.config.NextLeaseDue(); ok && due <= stamp {
		stamp = l.protectRenewals(next, stamp)
		time.Sleep(min(l.clock.timeUntil(stamp), time.Millisecond))
	}
	return stamp
}

// launched records the result of a proposal. If Raft did not accept it, repair retries
// it and becomes the proposing goroutine.
func (l *Leader) launched(next *batch, state Proposal, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.mu.stalled = &stalled{next, err}
		l.signal()
		return
	}
	l.mu.proposing = false
	if l.mu.undecided[next.id] == nil || !l.mu.serving || next.epoch != l.mu.epoch {
		return // it is already decided, or its epoch is over
	}
	l.mu.flights = append(l.mu.flights, flight{next, state})
	if !l.mu.looking {
		l.mu.looking = true
		l.signal()
	}
}

// landedLocked removes a batch from the flights.
func (l *Leader) landedLocked(landed *batch) {
	for i, f := range l.mu.flights {
		if f.batch == landed {
			l.mu.flights = append(l.mu.flights[:i], l.mu.flights[i+1:]...)
			return
		}
	}
}
