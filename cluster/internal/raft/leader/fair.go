package leader

import (
	"slices"

	"github.com/conclavehq/conclave/statemachine/entry"
)

// The queue is fair between namespaces. Its batches are ordered by round, and a namespace puts at most
// one full entry's worth of commands into a round; further ones go to later rounds. So a command of an
// idle namespace joins the first round and passes the backlog of the others, while the commands of one
// namespace keep their order. With one namespace, each round is one batch.
//
// Within the first round, an idle namespace also passes the first batch if that is full. A batch is
// passed at most once, so that many idle namespaces cannot starve it.

// share is a namespace's part of the queue.
type share struct {
	// ops and bytes are what it has in the queue.
	ops, bytes int
	// round is where its last command went, and roundOps and roundBytes are what it has put there.
	round                uint64
	roundOps, roundBytes int
	// last is the batch of its last command, nil if it has none in the queue.
	last *batch
}

// shares has the namespaces that have been in the queue since it was last empty.
type shares struct {
	of map[uint32]*share
	// active counts those with commands in the queue.
	active int
	// last and lastID save the lookup for consecutive commands of a namespace.
	last   *share
	lastID uint32
}

func (s *shares) get(namespace uint32) *share {
	if s.last != nil && s.lastID == namespace {
		return s.last
	}
	if s.of == nil {
		s.of = make(map[uint32]*share)
	}
	if s.last, s.lastID = s.of[namespace], namespace; s.last == nil {
		s.last = new(share)
		s.of[namespace] = s.last
	}
	return s.last
}

// remove takes a command that leaves the queue off its namespace's share.
func (s *shares) remove(command []byte) {
	own := s.get(entry.NamespaceOf(command))
	own.bytes -= len(command)
	if own.ops--; own.ops == 0 {
		own.last = nil
		s.active--
	}
}

// reset forgets all shares, once the queue is empty.
func (s *shares) reset() {
	if s.active = 0; len(s.of) == 1 {
		*s.last = share{}
		return
	}
	clear(s.of)
	s.last = nil
}

// fillLocked adds a command to the batch of its namespace's round.
func (l *Leader) fillLocked(command []byte) Pending {
	queue, own := l.mu.queue, l.mu.shares.get(entry.NamespaceOf(command))
	switch {
	case len(queue) > 0 && own.round < queue[0].round:
		own.round, own.roundOps, own.roundBytes = queue[0].round, 0, 0
	case own.roundOps == MaxBatchOps || own.roundOps > 0 && own.roundBytes+len(command) > MaxBatchBytes:
		// A command of several entries' size costs as many rounds.
		own.round, own.roundOps, own.roundBytes = own.round+uint64(max(1, own.roundBytes/MaxBatchBytes)), 0, 0
	}
	own.roundOps, own.roundBytes = own.roundOps+1, own.roundBytes+len(command)
	if own.ops++; own.ops == 1 {
		l.mu.shares.active++
	}
	own.bytes += len(command)
	l.mu.ops++
	l.mu.bytes += len(command)

	own.last = l.batchForLocked(own, len(command))
	return own.last.add(command)
}

// batchForLocked finds or inserts the batch for a namespace's next command.
func (l *Leader) batchForLocked(own *share, size int) *batch {
	queue := l.mu.queue
	if len(queue) > 0 && own.round == queue[0].round && (own.last == nil || own.last == queue[0]) {
		switch first := queue[0]; {
		case first.fits(size):
			return first
		case own.last == nil && !first.keepsTurn && size < first.bytes:
			next := l.insertLocked(0, own.round)
			first.keepsTurn, next.keepsTurn = true, true
			return next
		}
	}
	end := len(queue) // of the round
	for end > 0 && queue[end-1].round > own.round {
		end--
	}
	if end > 0 && queue[end-1].round == own.round && queue[end-1].fits(size) {
		return queue[end-1]
	}
	return l.insertLocked(end, own.round)
}

func (l *Leader) insertLocked(at int, round uint64) *batch {
	next := newBatch()
	next.round = round
	l.mu.queue = slices.Insert(l.mu.queue, at, next)
	return next
}

// leftLocked updates the shares after a batch has left the queue.
func (l *Leader) leftLocked(taken *batch) {
	if len(l.mu.queue) == 0 {
		l.mu.shares.reset()
		return
	}
	for _, command := range taken.commands {
		if command != nil {
			l.mu.shares.remove(command)
		}
	}
}

// overShareLocked returns the namespaces whose commands a full queue rejects, and whether that is all
// of them. The others stay within an equal part of the limits. They use a reserve of half the limits,
// of which a namespace gets at most half of what is left, so that there is room for the next one.
func (l *Leader) overShareLocked(commands [][]byte) (over map[uint32]bool, all bool) {
	asked := make(map[uint32]share)
	active := l.mu.shares.active
	for _, command := range commands {
		namespace := entry.NamespaceOf(command)
		sum, seen := asked[namespace]
		if !seen {
			if own := l.mu.shares.of[namespace]; own != nil && own.ops > 0 {
				sum = *own
			} else {
				active++
			}
		}
		sum.ops, sum.bytes = sum.ops+1, sum.bytes+len(command)
		asked[namespace] = sum
	}
	allowed := func(limit, used int) int { return min(limit/active, (limit+limit/2-used)/(2*len(asked))) }
	ops, bytes := allowed(l.config.MaxOps, l.mu.ops), allowed(l.config.MaxBytes, l.mu.bytes)
	over = make(map[uint32]bool)
	for namespace, sum := range asked {
		if sum.ops > ops || sum.bytes > bytes {
			over[namespace] = true
		}
	}
	return over, len(over) == len(asked)
}
