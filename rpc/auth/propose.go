package auth

import (
	"context"
	"math"
	"slices"
	"sync"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Propose proposes a command if the caller may do what it does.
func (g *Guard) Propose(ctx context.Context, shard uint64, cmd *logv1.Command) (*logv1.Result, error) {
	var only api.Outcome
	g.ProposeAll(ctx, shard, []*logv1.Command{cmd}, func(decided []api.Outcome) { only = decided[0] })
	return only.Result, only.Err
}

// ProposeAll proposes the commands among cmds whose callers may do what they do, and refuses
// the others. It calls decided as cluster.ProposeAll does.
func (g *Guard) ProposeAll(ctx context.Context, shard uint64, cmds []*logv1.Command, decided func([]api.Outcome)) {
	p := proposal{guard: g, ctx: ctx, shard: shard, cmds: cmds, decided: decided}
	for p.attempt(ctx) {
		// A right was taken away after the commands were let in: decide by what is left.
		if _, err := g.latest(ctx); err != nil {
			p.giveUp(err)
			return
		}
	}
}

// proposal is the commands of one call of ProposeAll.
type proposal struct {
	guard   *Guard
	ctx     context.Context // of the call, for the record
	shard   uint64
	cmds    []*logv1.Command
	decided func([]api.Outcome)
	// late has the indexes of those that a shard refused because of their stamps, nil before
	// the first attempt.
	late []int
	// insisted has the commands that carry what their user may write.
	insisted map[*logv1.Command]bool
	// released has the commands that were admitted without a permission; see admitRelease.
	released map[*logv1.Command]bool
}

// attempt proposes the open commands once, and reports whether it has to be done again.
func (p *proposal) attempt(ctx context.Context) (again bool) {
	cmds, indexes := p.cmds, []int(nil) // all of them, as they are
	if p.late != nil {
		cmds, indexes = nil, p.late
		for _, i := range p.late {
			cmds = append(cmds, p.cmds[i])
		}
	}
	p.late = nil
	cmds, indexes = p.admit(ctx, cmds, indexes)
	if len(cmds) == 0 {
		return false
	}
	p.guard.cluster.ProposeAll(ctx, p.shard, cmds, func(outcomes []api.Outcome) {
		for i := range outcomes {
			if indexes != nil {
				outcomes[i].Index = indexes[outcomes[i].Index]
			}
		}
		p.deliver(outcomes)
	})
	return p.late != nil
}

// deliver passes outcomes on, except for the commands that have to be decided anew.
func (p *proposal) deliver(outcomes []api.Outcome) {
	kept := outcomes[:0]
	for _, o := range outcomes {
		switch {
		case o.Result.GetRefusal().GetReason() == logv1.Reason_REASON_STALE_RIGHTS:
			p.late = append(p.late, o.Index)
		case o.Result.GetRefusal().GetReason() == logv1.Reason_REASON_NOT_OWNER && p.insist(p.cmds[o.Index]):
			p.late = append(p.late, o.Index)
		default:
			p.withhold(&o)
			p.withholdCycle(&o)
			p.withholdMemory(&o)
			if o.Result != nil && p.released[p.cmds[o.Index]] {
				o.Result = releaseResult(o.Result)
			}
			kept = append(kept, o)
			p.record(o)
		}
	}
	if len(kept) > 0 {
		p.decided(kept)
	}
}

// insist has a command that was refused because a session is somebody else's tried again with
// what its user may write, which can be enough. Not with a request ID: its answer is kept.
func (p *proposal) insist(cmd *logv1.Command) bool {
	if cmd.GetRequestId() != nil || p.insisted[cmd] {
		return false
	}
	if p.insisted == nil {
		p.insisted = make(map[*logv1.Command]bool)
	}
	p.insisted[cmd] = true
	return true
}

// record puts a decided command on record, if it has to be there.
func (p *proposal) record(o api.Outcome) {
	if p.guard.audit == nil {
		return
	}
	if refusal := o.Result.GetRefusal(); refusal.GetReason() == logv1.Reason_REASON_NOT_OWNER {
		p.guard.refused(p.ctx, p.guard.table.Load(), refusal)
		return
	}
	if p.recordDeletes(o) && p.cmds[o.Index].GetTxn() == nil { // a transaction may do more
		return
	}
	what, described := p.ctx.Value(actionKey{}).(string)
	if !described {
		what = act(p.cmds[o.Index])
	}
	if c := callerOf(p.ctx); what == "" && c != nil && c.audited {
		what = describe(p.cmds[o.Index])
	}
	if what != "" {
		p.guard.audit.did(p.ctx, p.guard.table.Load(), what, failure(o))
	}
}

func (p *proposal) giveUp(err error) {
	outcomes := make([]api.Outcome, len(p.late))
	for i, index := range p.late {
		outcomes[i] = api.Outcome{Index: index, Err: err}
	}
	p.decided(outcomes)
}

// admit refuses the commands that their caller may not propose, and stamps the others.
// indexes has their places in p.cmds, nil if these are their own.
func (p *proposal) admit(ctx context.Context, cmds []*logv1.Command, indexes []int) ([]*logv1.Command, []int) {
	if t := p.guard.table.Load(); !t.GetEnabled() && !t.closed() {
		for _, cmd := range cmds {
			clearStamp(cmd)
		}
		return cmds, indexes
	}
	var refused []api.Outcome
	admitted, positions := make([]*logv1.Command, 0, len(cmds)), make([]int, 0, len(cmds))
	for i, cmd := range cmds {
		position := i
		if indexes != nil {
			position = indexes[i]
		}
		if result, err := p.admitOne(ctx, cmd); result != nil || err != nil {
			refused = append(refused, api.Outcome{Index: position, Result: result, Err: err})
			continue
		}
		admitted, positions = append(admitted, cmd), append(positions, position)
	}
	if len(refused) > 0 {
		p.decided(refused)
	}
	return admitted, positions
}

// admitOne stamps a command. It returns nil if the command may be proposed, and otherwise its result.
func (p *proposal) admitOne(ctx context.Context, cmd *logv1.Command) (_ *logv1.Result, err error) {
	by, refusal := p.guard.stamp(ctx, cmd)
	if refusal != nil && cmd.GetUser() != 0 {
		return p.admitRelease(ctx, cmd, refusal)
	}
	if refusal == nil {
		refusal, err = p.checkOutsider(ctx, by, cmd)
	}
	if refusal == nil && err == nil {
		refusal, err = p.checkRun(ctx, by, cmd)
	}
	switch {
	case err != nil:
		return nil, err
	case refusal != nil:
		return &logv1.Result{Refusal: refusal}, nil
	case p.insisted[cmd]:
		cmd.Writes = by.writes(cmd.GetNamespaceId())
	}
	return nil, nil
}

// encodings are buffers for commands whose needs are looked up.
var encodings = sync.Pool{New: func() any { return new([]byte) }}

// clearStamp removes what stamp has added to a command.
func clearStamp(cmd *logv1.Command) {
	cmd.User, cmd.UserName, cmd.Rights, cmd.Others, cmd.Sessions, cmd.Writes = 0, "", 0, false, false, nil
}

// stamp marks a command with its user and the rights by which it is let in. A denied command stays
// unmarked, except for a release by a known user, on which admitRelease decides.
func (g *Guard) stamp(ctx context.Context, cmd *logv1.Command) (by *user, refusal *logv1.Refusal) {
	clearStamp(cmd)
	buffer := encodings.Get().(*[]byte)
	defer encodings.Put(buffer) // nobody keeps the names in it
	judged := withoutImpliedGuards(cmd)
	*buffer = slices.Grow((*buffer)[:0], judged.SizeVT())
	encoded := (*buffer)[:judged.SizeVT()]
	if _, err := judged.MarshalToSizedBufferVT(encoded); err != nil {
		return nil, &logv1.Refusal{Reason: logv1.Reason_REASON_INVALID_ARGUMENT, Detail: "the request cannot be encoded"}
	}
	needs := func(found func(entry.Need)) {
		entry.Needs(encoded, found)
		if _, kept := keptSession(cmd); !kept && cmd.GetNamespaceId() != 0 {
			found(anyPermission)
		}
	}
	t, refusal, current := g.evaluate(ctx, func(t *table) (refusal *logv1.Refusal) {
		by, refusal = t.allow(ctx, cmd.GetNamespaceId(), needs)
		return refusal
	})
	if refusal != nil && current {
		if by != nil && isRelease(cmd) {
			cmd.User, cmd.Rights = by.GetId(), t.GetRevision()
		} else {
			g.refused(ctx, t, refusal)
		}
	}
	if refusal != nil || !t.GetEnabled() {
		return by, refusal
	}
	cmd.User, cmd.Rights = by.GetId(), t.GetRevision()
	if by == theNode && cmd.GetDetachStream() != nil { // another user's revocation must not delay a takeover
		cmd.Rights = math.MaxUint64
	}
	if namesUser(cmd) {
		cmd.UserName = by.GetName()
	}
	if !by.administers {
		return by, nil
	}
	cmd.Sessions = by.may(cmd.GetNamespaceId(), entry.Need{Right: logv1.Right_RIGHT_ADMIN, Thing: logv1.Thing_THING_LEASE, RangeEnd: []byte{0}})
	cmd.Others = true
	needs(func(need entry.Need) {
		if need.Right != logv1.Right_RIGHT_USER {
			need.Right = logv1.Right_RIGHT_ADMIN
			cmd.Others = cmd.Others && by.may(cmd.GetNamespaceId(), need)
		}
	})
	return by, nil
}
