package pipeline

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/budget"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/charge"
)

// proposeWithin proposes changes that return values or jobs, as many at a time as the node has memory for.
func (p *pipe) proposeWithin(ctx context.Context, began time.Time, g *group) {
	account := p.Budget.Account(nil, 0)
	defer account.Close()
	var holds []budget.Hold
	for calls, commands := g.calls, g.commands; len(calls) > 0; {
		estimate, bound := charge.Bound(p.Budget, commands[0])
		if err := account.Expect(ctx, estimate, bound); err != nil {
			answers := p.answers(began, len(calls))
			for _, call := range calls {
				answers.fail(call.procedure, call.id, call.size, err)
			}
			p.put(answers)
			return
		}
		holds = append(holds[:0], account.Detach())
		for _, command := range commands[1:] {
			estimate, bound := charge.Bound(p.Budget, command)
			hold, ok := p.Budget.Try(estimate.Cost(bound))
			if !ok {
				break
			}
			holds = append(holds, hold)
		}
		n := len(holds)
		part, delayed := &group{key: g.key, calls: calls[:n], commands: commands[:n]}, n < len(calls)
		p.Cluster.ProposeAll(ctx, g.key.shard, part.commands, func(outcomes []api.Outcome) {
			answers := p.decided(ctx, began, part, outcomes)
			for _, o := range outcomes {
				if estimate, bound := charge.Bound(p.Budget, part.commands[o.Index]); o.Err == nil {
					p.Budget.Observe(estimate, bound, charge.ResultCost(o.Result), delayed)
				}
				holds[o.Index].Release() // the answers have their own memory
			}
			p.put(answers)
		})
		calls, commands = calls[n:], commands[n:]
	}
}

// askWithin runs queries one at a time, each once the node has memory for its response. It returns those for which
// this node's state is too old.
func (p *pipe) askWithin(ctx context.Context, began time.Time, g *group) (again *group) {
	account := p.Budget.Account(nil, 0)
	defer account.Close()
	ctx = budget.WithAccount(ctx, account)
	read, answers := api.ReadOptions{Serializable: g.key.local}, p.answers(began, len(g.calls))
	for i, query := range g.queries {
		p.out.awaitRoom()
		answer, err := charge.Query(ctx, p.Cluster.Query, g.key.shard, read, query)
		if err == nil && answer.GetRefusal() == nil {
			read.Serializable = true // this node has caught up since all the calls arrived
		}
		if !answers.settle(ctx, g, i, answer, err, account.Detach()) {
			again = g.retry(again, i)
		}
		if len(answers.holds) > 0 || i == len(g.queries)-1 { // the next query must not wait for their memory
			p.putRead(g, answers)
			answers = p.answers(began, 0)
		}
	}
	return again
}

// settle answers a read of a group, and takes over the memory for its response. It returns false if the read
// must be repeated with the latest state.
func (a *answers) settle(ctx context.Context, g *group, i int, answer *queryv1.Answer, err error, hold budget.Hold) bool {
	call := &g.calls[i]
	var response proto.Message
	if answer, err = apierror.Answered(ctx, answer, err); err == nil {
		response, err = call.question.Response(answer)
	}
	if err == nil {
		a.add(call.procedure, call.id, call.size, response, hold)
		return true
	}
	if hold.Release(); g.key.local && !errors.Is(err, api.ErrOverloaded) {
		return false
	}
	a.fail(call.procedure, call.id, call.size, err)
	return true
}
