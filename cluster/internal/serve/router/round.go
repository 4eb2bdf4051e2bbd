package router

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/locator"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/leader"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
)

// submission is an encoded command that is not decided.
type submission struct {
	index      int
	command    []byte
	repeatable bool
	unknown    bool // some attempt may have been applied
}

// round is a set of commands that are proposed together. Those that can be retried go
// into the next attempt together.
type round struct {
	router  *Router
	shard   uint64
	decided func([]api.Outcome)
	// awaited is set unless all commands are routine.
	awaited bool

	open []submission  // for the next attempt
	over []api.Outcome // decided, but not delivered
}

// run makes attempts until all commands are decided.
func (r *round) run(ctx context.Context) {
	var tried string
	for wait := minRetryPause; len(r.open) > 0; wait = min(2*wait, maxRetryPause) {
		leading, err := r.router.locator.WaitLeader(ctx, r.shard)
		if err != nil {
			r.giveUp(err)
			return
		}
		if leading.Node != tried {
			tried, wait = leading.Node, minRetryPause
		}
		r.attempt(ctx, leading)
		if len(r.open) > 0 && leading.Reported {
			r.router.locator.Ask(r.shard)
		}
		if len(r.open) == 0 || pause.Unless(ctx, leading.Moved, wait) {
			continue
		}
		if ctx.Err() != nil {
			r.giveUp(api.ErrUnavailable)
		} else if r.router.stopping.Err() != nil {
			r.giveUp(api.ErrStopped)
		}
	}
}

// attempt has the leading replica propose the open commands once. If another node leads
// and loses the leadership, retryable commands are not waited for: a leader that is cut
// off may never respond, but the next one will.
func (r *round) attempt(ctx context.Context, leading locator.Leader) {
	open := r.open
	r.open = nil
	if leading.Local != nil {
		r.local(ctx, leading.Local, open)
		return
	}
	var forwarded peers.Forwarded
	err := leader.ErrNotApplied // this node does not know the leader's record
	if p := r.router.locator.Peer(leading.Node); p != nil {
		proposals, pause := make([]peers.Proposal, len(open)), r.forwardPause()
		for i, s := range open {
			proposals[i] = peers.Proposal{Command: s.command, Repeatable: s.repeatable, Pause: pause}
		}
		forwarded, err = p.Forward(ctx, r.shard, proposals, leading.Moved)
		if err == nil && leading.Reported {
			r.router.locator.Learn(r.shard, forwarded.Term(), leading.Node)
		}
	}
	for i, p := range open {
		if err != nil {
			r.record(p, api.Outcome{Err: err})
		} else {
			result, err := forwarded.Outcome(i)
			r.record(p, api.Outcome{Result: result, Err: err})
		}
	}
	r.deliver()
}

// forwardPause lets routine commands share messages to the leader. One for each would cost more than the rest of a renewal.
func (r *round) forwardPause() time.Duration {
	if !r.awaited {
		if local, ok := r.router.replicas.Replica(r.shard); ok {
			return local.RoutinePause() / 2
		}
	}
	return 0
}

// local has this node propose the commands, and delivers the outcomes of each log entry
// together.
func (r *round) local(ctx context.Context, to *replica.Replica, open []submission) {
	commands := make([][]byte, len(open))
	for i, p := range open {
		commands[i] = p.command
	}
	pending, err := r.router.gate.Submit(to, make([]leader.Pending, 0, len(open)), commands)
	if err != nil {
		for _, p := range open {
			r.record(p, api.Outcome{Err: err})
		}
		r.deliver()
		return
	}
	for i, p := range open {
		if i > 0 && !pending[i].Beside(pending[i-1]) {
			r.deliver()
		}
		result, err := to.Leader().Wait(ctx, pending[i])
		r.record(p, api.Outcome{Result: result, Err: err})
	}
	r.deliver()
}

// record files an outcome, or keeps the command for the next attempt if a retry is safe
// and may help.
func (r *round) record(p submission, o api.Outcome) {
	switch {
	case errors.Is(o.Err, leader.ErrNotApplied):
		r.open = append(r.open, p)
		return
	case errors.Is(o.Err, api.ErrOutcomeUnknown) && p.repeatable:
		p.unknown = true
		r.open = append(r.open, p)
		return
	case o.Err != nil && p.unknown:
		o.Err = api.ErrOutcomeUnknown
	}
	o.Index = p.index
	r.over = append(r.over, o)
}

// giveUp ends the commands that are still open.
func (r *round) giveUp(err error) {
	for _, p := range r.open {
		o := api.Outcome{Index: p.index, Err: err}
		if p.unknown {
			o.Err = api.ErrOutcomeUnknown
		}
		r.over = append(r.over, o)
	}
	r.open = nil
	r.deliver()
}

// deliver passes decided outcomes to the caller.
func (r *round) deliver() {
	if len(r.over) == 0 {
		return
	}
	counters := &r.router.proposals
	counters.Pending.Add(-int64(len(r.over)))
	for _, o := range r.over {
		if o.Err != nil {
			counters.Failed.Add(1)
		}
	}
	r.decided(r.over)
	r.over = r.over[:0]
}
