package leader

import (
	"slices"
	"time"
)

// maxBytesInFlight is the size of the entries in flight from which no further one is proposed.
const maxBytesInFlight = 4 << 20

// flight is a batch that Raft has accepted.
type flight struct {
	batch *batch
	state Proposal // nil once Raft has reported its result
}

// flush proposes queued batches while the window admits them. The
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

// dequeue takes the first batch off the queue for the caller to propose. It returns
// nil if the queue is empty, the window is full, or another goroutine proposes.
func (l *Leader) dequeue() *batch {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.mu.serving && !l.mu.held && !l.mu.proposing && len(l.mu.queue) > 0 {
		now := time.Now()
		if len(l.mu.queue) == 1 && (l.renewalsWaitLocked(now) || l.mu.gather.waits(l.mu.ops)) || !l.admitsLocked(now) {
			return nil
		}
		next := l.mu.queue[0]
		l.mu.queue[0] = nil
		l.mu.queue = l.mu.queue[1:]
		l.mu.gather.wanted = 0
		next.taken = true
		l.renewalsLeftLocked(next, now)
		n := countLive(next.commands)
		l.mu.ops -= n
		l.mu.bytes -= next.bytes
		l.leftLocked(next)
		if n > 0 {
			l.registerLocked(next, l.mu.epoch)
			l.mu.proposing, next.since, next.format = true, now, l.config.Format()
			if last := l.lastFlightLocked(); last != nil {
				next.follows, next.format = last.id, max(next.format, last.format)
			}
			return next
		}
		next.decide(nil, ErrNotApplied) // all of its callers gave up
	}
	return nil
}

// admitsLocked reports whether another entry may be proposed now. If it must wait for its turn, a timer
// calls flush then.
func (l *Leader) admitsLocked(now time.Time) bool {
	if l.lastFlightLocked() != nil && l.mu.bytesInFlight >= maxBytesInFlight {
		return false
	}
	ok, wait := l.mu.window.Admit(now, l.config.RoundTrip(), len(l.mu.flights))
	l.flushAfterLocked(wait)
	return ok
}

// flushAfterLocked calls flush after a wait, if that is positive. It replaces the previous wait.
func (l *Leader) flushAfterLocked(wait time.Duration) {
	switch {
	case wait <= 0:
	case l.mu.turn == nil:
		l.mu.turn = time.AfterFunc(wait, l.flush)
	default:
		l.mu.turn.Reset(wait)
	}
}

// lastFlightLocked returns the last batch in flight, nil if there is none.
func (l *Leader) lastFlightLocked() *batch {
	if n := len(l.mu.flights); n > 0 {
		return l.mu.flights[n-1].batch
	}
	return nil
}

func (l *Leader) registerLocked(batch *batch, epoch uint64) {
	l.mu.nextID = max(l.mu.nextID+1, 1) // 0 means none in a header
	batch.id, batch.epoch = l.mu.nextID, epoch
	l.mu.undecided[batch.id] = batch
}

// encode returns the entry of a batch, in the buffer of the proposing goroutine.
func (l *Leader) encode(next *batch) []byte {
	if cap(l.buffer) > 2*MaxBatchBytes {
		l.buffer = nil
	}
	next.stamp = l.stamp(next)
	l.buffer = next.encode(l.buffer[:0], l.config.Time.Now())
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
		l.mu.stalled, l.mu.stall = []*batch{next}, err
		l.signal()
		return
	}
	l.mu.proposing = false
	l.tookOffLocked(next, state)
}

// tookOffLocked adds a batch that Raft has accepted to the flights.
func (l *Leader) tookOffLocked(next *batch, state Proposal) {
	next.inLog = true
	if !l.currentLocked(next) {
		return
	}
	l.mu.flights = append(l.mu.flights, flight{next, state})
	l.mu.bytesInFlight += next.bytes
	if !l.mu.looking {
		l.mu.looking = true
		l.signal()
	}
}

// currentLocked reports whether a batch is undecided and of the epoch that this leader serves.
func (l *Leader) currentLocked(b *batch) bool {
	return l.mu.undecided[b.id] != nil && l.mu.serving && b.epoch == l.mu.epoch
}

// landedLocked removes a batch from the flights.
func (l *Leader) landedLocked(landed *batch) {
	if i := slices.IndexFunc(l.mu.flights, func(f flight) bool { return f.batch == landed }); i >= 0 {
		l.mu.flights = slices.Delete(l.mu.flights, i, i+1)
		l.mu.bytesInFlight -= landed.bytes
	}
}
