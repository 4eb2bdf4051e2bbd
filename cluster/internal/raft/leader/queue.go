package leader

import (
	"context"
	"errors"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Pending is a submitted command's position in its log entry. It gives access to the
// outcome.
type Pending struct {
	batch *batch
	slot  int
}

// Beside reports whether both commands are in the same log entry and so decided
// together.
func (p Pending) Beside(other Pending) bool { return p.batch == other.batch }

// Done returns a channel that is closed when the command is decided.
func (p Pending) Done() <-chan struct{} { return p.batch.done }

// Outcome returns the result of a command that is decided.
func (p Pending) Outcome() (*logv1.Result, error) { return p.batch.outcome(p.slot) }

// Submit queues encoded commands and appends their positions to pending. Those of one namespace keep
// their order. It returns ErrNotApplied if this replica does not lead. A full queue rejects the
// commands of the namespaces above their share: api.ErrOverloaded is their outcome, or Submit's error if
// they are all. Commands marked in noSpace, which may be nil, are not queued; their outcome is api.ErrNoSpace.
func (l *Leader) Submit(pending []Pending, commands [][]byte, noSpace []bool) ([]Pending, error) {
	size := 0
	for _, command := range commands {
		if len(command) > MaxCommandBytes {
			return nil, api.ErrTooLarge
		}
		size += len(command)
	}
	pending, err := l.enqueue(pending, commands, noSpace, size)
	if err != nil {
		return nil, err
	}
	l.flush()
	return pending, nil
}

func (l *Leader) enqueue(pending []Pending, commands [][]byte, noSpace []bool, size int) ([]Pending, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var over map[uint32]bool
	switch {
	case !l.mu.accepting:
		return nil, ErrNotApplied
	case len(commands) == 0:
	case l.mu.ops+len(commands) > l.config.MaxOps, l.mu.ops > 0 && l.mu.bytes+size > l.config.MaxBytes:
		var all bool
		if over, all = l.overShareLocked(commands); all {
			return nil, api.ErrOverloaded
		}
	}
	for i, command := range commands {
		switch {
		case noSpace != nil && noSpace[i]:
			pending = append(pending, withoutSpace)
		case over != nil && over[entry.NamespaceOf(command)]:
			pending = append(pending, overShare)
		default:
			pending = append(pending, l.fillLocked(command))
		}
	}
	return pending, nil
}

// Wait waits for the outcome of a command. If ctx is done first, it returns
// ErrNotApplied if the command could still be withdrawn, otherwise api.ErrOutcomeUnknown.
func (l *Leader) Wait(ctx context.Context, p Pending) (*logv1.Result, error) {
	select {
	case <-p.Done():
		return p.Outcome()
	case <-ctx.Done():
	}
	if l.withdraw(p) {
		return nil, ErrNotApplied
	}
	select {
	case <-p.Done():
		return p.Outcome()
	default:
		return nil, api.ErrOutcomeUnknown
	}
}

// withdraw removes a command that is not proposed yet. It returns false if it is too
// late.
func (l *Leader) withdraw(p Pending) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p.batch.taken {
		return false
	}
	l.mu.shares.remove(p.batch.commands[p.slot])
	l.mu.ops--
	l.mu.bytes -= len(p.batch.commands[p.slot])
	p.batch.bytes -= len(p.batch.commands[p.slot])
	p.batch.commands[p.slot] = nil
	return true
}

// The positions of the commands that are not queued for lack of disk space, and because the queue is full.
var withoutSpace, overShare = Rejected(api.ErrNoSpace), Rejected(api.ErrOverloaded)

// ErrNotApplied is returned when this replica does not lead, or stopped leading before the command
// was in the log. The next leader may accept it. The other errors of a command are those of package api.
var ErrNotApplied = errors.New("not applied")
