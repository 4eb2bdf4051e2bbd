package rights

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// A place in line outlives the call that waits for it, so it is given up where it is recorded:
// otherwise a lock could be granted to a session whose user may not release it. Who changes the
// rights sees to it before the change returns. If that node fails meanwhile, the others do.

// settleEvery is how often a node looks whether places were left behind.
const settleEvery = 5 * time.Second

// KeepLines gives up the places in line that were left behind by a change of rights, until ctx
// is done.
func (g *Guard) KeepLines(ctx context.Context) {
	for pause.For(ctx, settleEvery) {
		if err := g.settle(ctx); err != nil && ctx.Err() == nil {
			g.log.Warn().Err(err).Msg("cannot cancel the waits of users whose permissions were revoked; retrying")
		}
	}
}

// settle gives up the places in line of sessions whose users have no right to them any more, if
// a right was taken away since it last did.
func (g *Guard) settle(ctx context.Context) error {
	t := g.table.Load()
	if !t.GetEnabled() || t.GetFloor() <= g.settled.Load() {
		return nil
	}
	// The table can have a change that another call is still telling the shards of. Until they know,
	// they let more of these waits in, which nobody would look for again.
	if err := g.cluster.RaiseFloors(ctx); err != nil {
		return err
	}
	namespaces, err := g.cluster.ListNamespaces(ctx)
	if err != nil {
		return err
	}
	pages := make(map[uint64][]*queryv1.Query)
	for _, ns := range namespaces {
		if ns.GetState() == logv1.Namespace_STATE_ACTIVE {
			pages[ns.GetShardId()] = append(pages[ns.GetShardId()], waitsOf(ns.GetId(), nil))
		}
	}
	for shard, first := range pages {
		for next := first; len(next) > 0; {
			if next, err = g.settlePages(ctx, t, shard, next); err != nil {
				return err
			}
		}
	}
	g.settled.Store(t.GetFloor()) // lower than by a call at the same time only costs another look
	return nil
}

func waitsOf(namespace uint32, from []byte) *queryv1.Query {
	return &queryv1.Query{NamespaceId: namespace, Body: &queryv1.Query_ListWaits{ListWaits: &queryv1.ListWaits{From: from}}}
}

// settlePages does so for a page of waits of each of some namespaces, and returns the queries for
// the next pages.
func (g *Guard) settlePages(ctx context.Context, t *table, shard uint64, pages []*queryv1.Query) (next []*queryv1.Query, err error) {
	var lost []*logv1.Command
	err = g.cluster.QueryAll(ctx, shard, cluster.ReadOptions{}, pages, func(i int, answer *queryv1.Answer) {
		namespace, page := pages[i].GetNamespaceId(), answer.GetListWaits()
		for _, wait := range page.GetWaits() {
			if cancel := t.cancels(namespace, wait); cancel != nil {
				lost = append(lost, cancel)
			}
		}
		if len(page.GetNext()) > 0 {
			next = append(next, waitsOf(namespace, page.GetNext()))
		}
	})
	if err != nil || len(lost) == 0 {
		return next, err
	}
	g.cluster.ProposeAll(ctx, shard, lost, func(outcomes []cluster.Outcome) {
		for _, o := range outcomes {
			if o.Err != nil {
				err = o.Err // a refusal means that the wait has ended
			}
		}
	})
	return next, err
}

// cancels returns the command that gives up a place in line, nil if its user may have it. What was
// granted meanwhile is released: nobody is told of it after the right has gone.
func (t *table) cancels(namespace uint32, wait *queryv1.Wait) *logv1.Command {
	if wait.GetOwner() == 0 {
		return nil // of before there were users
	}
	asked, cancel := &logv1.Command{NamespaceId: namespace}, entry.Internal(&logv1.Command{NamespaceId: namespace}, t.GetFloor())
	name, ticket, lease := wait.GetName(), wait.GetTicket(), wait.GetLeaseId()
	switch wait.GetThing() {
	case logv1.Thing_THING_MUTEX:
		asked.Body = &logv1.Command_AcquireMutex{AcquireMutex: &logv1.AcquireMutex{Name: name}}
		cancel.Body = &logv1.Command_CancelAcquire{CancelAcquire: &logv1.CancelAcquire{Name: name, Ticket: ticket, LeaseId: lease}}
		if wait.GetAsk() != 0 {
			asked.Body = &logv1.Command_AcquireLocks{AcquireLocks: &logv1.AcquireLocks{Parts: partsOf(wait.GetNames())}}
			cancel.Body = &logv1.Command_CancelLocks{CancelLocks: &logv1.CancelLocks{Parts: partsOf(wait.GetNames()), Ask: wait.GetAsk(), LeaseId: lease}}
		}
	case logv1.Thing_THING_ELECTION:
		asked.Body = &logv1.Command_Campaign{Campaign: &logv1.Campaign{Name: name}}
		cancel.Body = &logv1.Command_CancelCampaign{CancelCampaign: &logv1.CancelCampaign{Name: name, Ticket: ticket, LeaseId: lease}}
	case logv1.Thing_THING_COUNTER:
		asked.Body = &logv1.Command_AwaitCounter{AwaitCounter: &logv1.AwaitCounter{Name: name}}
		cancel.Body = &logv1.Command_CancelAwait{CancelAwait: &logv1.CancelAwait{Name: name, Ticket: ticket, LeaseId: lease}}
	case logv1.Thing_THING_BARRIER:
		asked.Body = &logv1.Command_EnterBarrier{EnterBarrier: &logv1.EnterBarrier{Name: name}}
		cancel.Body = &logv1.Command_CancelBarrier{CancelBarrier: &logv1.CancelBarrier{Name: name, Ticket: ticket, LeaseId: lease}}
	case logv1.Thing_THING_QUEUE:
		asked.Body = &logv1.Command_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{Queue: name}}
		cancel.Body = &logv1.Command_CancelClaim{CancelClaim: &logv1.CancelClaim{Queue: name, Ticket: ticket, LeaseId: lease}}
	}
	may := false
	if u := t.numbered(wait.GetOwner()); u != nil {
		may = true
		eachNeed(asked, func(need entry.Need) { may = may && u.may(namespace, need) })
	}
	if may {
		return nil
	}
	return cancel
}

func partsOf(names []string) []*logv1.LockPart {
	parts := make([]*logv1.LockPart, len(names))
	for i, name := range names {
		parts[i] = &logv1.LockPart{Name: name}
	}
	return parts
}

// Lost waits until the caller may not do any more what a command does, and returns why; or until
// ctx is done.
func (g *Guard) Lost(ctx context.Context, cmd *logv1.Command) error {
	if g == nil {
		<-ctx.Done() // there are no users
		return ctx.Err()
	}
	for {
		t := g.table.Load()
		if _, refusal := t.allow(ctx, cmd.GetNamespaceId(), func(found func(entry.Need)) { eachNeed(cmd, found) }); refusal != nil {
			return &cluster.RefusedError{Refusal: refusal}
		}
		select {
		case <-t.replaced:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
