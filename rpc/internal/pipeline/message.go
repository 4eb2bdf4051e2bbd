package pipeline

import (
	"bytes"
	"context"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/budget"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/charge"
	"github.com/conclavehq/conclave/rpc/internal/edge"
)

// openCall is one call of a message.
type openCall struct {
	id        uint64
	procedure *Procedure
	size      int // its cost in the load
	timeout   time.Duration
	where     api.Namespace
	change    Change   // one of these two
	question  Question // is there
}

// group is a set of calls that are made together: changes to a shard, or queries of it.
type group struct {
	key      groupKey
	calls    []openCall
	commands []*logv1.Command
	queries  []*queryv1.Query
	// minIndex is the log entry that this node must have applied before it runs the queries.
	minIndex uint64
	// committed is set if the queries follow changes, so that they must not be rejected.
	committed bool
}

// groupKey identifies the group of a call. Changes that can be retried are kept apart from
// those that cannot, so as not to wait for their outcome.
type groupKey struct {
	shard      uint64
	question   bool
	local      bool // this node's state may answer
	repeatable bool
	// large is set for lists, and for changes that return values or jobs. They may have to wait for memory.
	large bool
}

// serve carries out the calls of one message.
func (p *pipe) serve(calls []*conclavev1.Call) {
	began := time.Now()
	refused := p.answers(began, 0)
	var groups []*group
	elements := elementsOf(calls)
	for _, call := range calls {
		open := openCall{
			id:        call.GetCallId(),
			procedure: p.procedures.find(call.GetProcedure()),
			timeout:   time.Duration(call.GetTimeoutMs()) * time.Millisecond,
		}
		open.size = p.load.costOf(call, open.procedure)
		if !elements.admit(call.GetRequest(), open.procedure) {
			refused.fail(open.procedure, open.id, open.size, api.ErrOverloaded)
			continue
		}
		if open.procedure.Call != nil {
			p.alone(began, open, call.GetRequest())
			continue
		}
		if open.procedure.Stream != nil {
			p.follow(began, open, call.GetRequest())
			continue
		}
		err := p.plan(&open, call.GetRequest())
		switch {
		case err != nil:
			refused.fail(open.procedure, open.id, open.size, err)
		case open.where.Shard == 0:
			p.later(began, open)
		default:
			groups = p.join(groups, open, len(calls))
		}
	}
	p.put(refused)
	for i, g := range groups {
		if i == len(groups)-1 {
			p.run(began, g)
		} else {
			p.work.Go(func() { p.run(began, g) })
		}
	}
}

// past is a context that is already done: with it, only names cached on this node resolve.
var past = func() context.Context {
	ctx, end := context.WithCancel(context.Background())
	end()
	return ctx
}()

// plan decodes a call and runs its first half. The shard stays 0 if finding it takes a
// query.
func (p *pipe) plan(call *openCall, request []byte) (err error) {
	defer func() { err = apierror.Recovered(recover(), err) }()
	if call.procedure.Waits {
		request = bytes.Clone(request) // it may be there for long, and the message is not to be
	}
	if call.procedure.Change != nil {
		call.change, err = call.procedure.Change(request)
	} else {
		call.question, err = call.procedure.Question(request)
	}
	if err != nil {
		return err
	}
	if where, err := p.Cluster.Namespace(past, call.namespace()); err == nil {
		call.where = where
	}
	return nil
}

func (c *openCall) namespace() string {
	if c.change != nil {
		return c.change.Namespace()
	}
	return c.question.Namespace()
}

// share returns the namespace whose share of the waits a decoded call uses.
func (c *openCall) share() string { return budget.Namespace(c.namespace()) }

// later resolves the namespace of a call, in a goroutine of its own.
func (p *pipe) later(began time.Time, call openCall) {
	p.work.Go(func() {
		where, err := p.Cluster.Namespace(p.life, call.namespace())
		if err != nil {
			answers := p.answers(began, 1)
			answers.fail(call.procedure, call.id, call.size, apierror.Unanswered(p.life, err))
			p.put(answers)
			return
		}
		call.where = where
		p.run(began, p.join(nil, call, 1)[0])
	})
}

// join adds a call to its group.
func (p *pipe) join(groups []*group, call openCall, expect int) []*group {
	key := groupKey{shard: call.where.Shard}
	var command *logv1.Command
	var query *queryv1.Query
	if call.change != nil {
		command = call.change.Proposal(call.where)
		_, bound := charge.Bound(p.Budget, command)
		key.repeatable, key.large = command.GetRequestId() != nil, bound > 0
	} else {
		query = call.question.Query(call.where)
		key.question, key.local, key.large = true, call.question.Local(), charge.Lists(query)
	}
	var g *group
	for _, known := range groups {
		if known.key == key {
			g = known
		}
	}
	if g == nil {
		g = &group{key: key, calls: make([]openCall, 0, expect)}
		groups = append(groups, g)
	}
	g.calls = append(g.calls, call)
	if call.change != nil {
		g.commands = append(g.commands, command)
	} else {
		g.queries = append(g.queries, query)
	}
	return groups
}

// run carries out a group.
func (p *pipe) run(began time.Time, g *group) {
	ctx, cancel := g.bounded(p.life)
	defer cancel()
	switch {
	case g.key.question:
		p.ask(ctx, began, g)
	case g.key.large:
		p.proposeWithin(ctx, began, g)
	default:
		p.Cluster.ProposeAll(ctx, g.key.shard, g.commands, func(outcomes []api.Outcome) { p.put(p.decided(ctx, began, g, outcomes)) })
	}
}

// bounded gives a context the longest timeout of the calls: a late response does no harm.
func (g *group) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	longest := time.Duration(0)
	for i := range g.calls {
		if g.calls[i].timeout == 0 || g.calls[i].procedure.Waits {
			return ctx, func() {} // the cluster has a bound of its own
		}
		longest = max(longest, g.calls[i].timeout)
	}
	return context.WithTimeout(ctx, edge.LeavingTime(longest))
}

// decided returns the answers to changes of a group. Those that wait or read first are answered later.
func (p *pipe) decided(ctx context.Context, began time.Time, g *group, outcomes []api.Outcome) *answers {
	answers := p.answers(began, len(outcomes))
	answers.leader = p.writeHint(g.key.shard, began, len(outcomes))
	var reads []*group
	applied := uint64(0)
	for _, o := range outcomes {
		call := &g.calls[o.Index]
		result, err := apierror.Decided(ctx, o.Result, o.Err)
		if err != nil {
			answers.fail(call.procedure, call.id, call.size, err)
		} else if ticket := call.change.Ticket(result); ticket != 0 {
			p.stand(began, *call, ticket, result)
		} else if question := followUp(call.change, result); question != nil {
			read := *call
			read.change, read.question = nil, question
			reads, applied = p.join(reads, read, len(outcomes)), max(applied, result.GetIndex())
		} else {
			answers.add(call.procedure, call.id, call.size, call.change.Response(result), budget.Hold{})
		}
	}
	for _, read := range reads {
		read.minIndex, read.committed = applied, true
		if len(g.calls) == 1 { // no other response waits, and a new goroutine would first have to grow its stack
			p.run(began, read)
		} else {
			p.work.Go(func() { p.run(began, read) })
		}
	}
	return answers
}

// ask runs the queries of a group, and repeats those for which this node's state is too
// old.
func (p *pipe) ask(ctx context.Context, began time.Time, g *group) {
	if g.key.large && !g.committed {
		if again := p.askWithin(ctx, began, g); again != nil {
			p.ask(ctx, began, again)
		}
		return
	}
	answers := p.answers(began, len(g.calls))
	var again, large *group
	settle := func(i int, answer *queryv1.Answer, err error) {
		hold, fits := p.Budget.Try(charge.Cost(answer))
		if !fits && !g.committed {
			large = g.move(large, i, groupKey{shard: g.key.shard, question: true, local: g.key.local, large: true})
		} else if !answers.settle(ctx, g, i, answer, err, hold) {
			again = g.retry(again, i)
		}
		if answers.bytes > maxMessageBytes {
			p.putRead(g, answers)
			answers = p.answers(began, len(g.calls)-i)
		}
	}
	next := 0
	err := p.Cluster.QueryAll(ctx, g.key.shard, api.ReadOptions{Serializable: g.key.local, MinIndex: g.minIndex}, g.queries, func(i int, answer *queryv1.Answer) {
		next = i + 1
		settle(i, answer, nil)
	})
	if err != nil {
		for i := next; i < len(g.calls); i++ {
			settle(i, nil, err)
		}
	}
	p.putRead(g, answers)
	for _, rest := range [...]*group{again, large} {
		if rest != nil {
			p.ask(ctx, began, rest)
		}
	}
}

// putRead sends the answers to reads of a group.
func (p *pipe) putRead(g *group, answers *answers) {
	answers.leader = p.readHint(g.key.shard)
	p.put(answers)
}

// retry adds a read to the group of those that need the latest state, which may be nil so far.
func (g *group) retry(again *group, i int) *group {
	return g.move(again, i, groupKey{shard: g.key.shard, question: true, large: g.key.large})
}

// move adds a read to another group, or to a new one with a key if that is nil.
func (g *group) move(to *group, i int, key groupKey) *group {
	if to == nil {
		to = &group{key: key, committed: g.committed}
	}
	to.calls, to.queries = append(to.calls, g.calls[i]), append(to.queries, g.queries[i])
	return to
}
