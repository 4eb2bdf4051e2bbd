package auth

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// A place in line outlives the call that waits for it, so it is given up where it is recorded:
// otherwise a lock could be granted to a session whose user may not have it. Who changes the
// rights sees to it before the change returns. If that node fails meanwhile, the others do.

// settleEvery is how often a node looks whether places were left behind.
const settleEvery = 5 * time.Second

// CancelDeniedWaits gives up the places in line that were left behind by a change of rights, until ctx
// is done. With placement, it does so in the shards that this node leads.
func (g *Guard) CancelDeniedWaits(ctx context.Context) {
	settled := make(map[uint64]uint64)
	for pause.For(ctx, settleEvery) {
		var err error
		if status := g.cluster.Status(); status.Placed {
			err = g.settleLed(ctx, status.Shards, settled)
		} else {
			err = g.settle(ctx)
		}
		if err != nil && ctx.Err() == nil {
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
	if err := g.cluster.Tables().RaiseFloors(ctx); err != nil {
		return err
	}
	pages, err := g.firstPages(ctx)
	if err != nil {
		return err
	}
	if failed := g.settleShards(ctx, t, pages); len(failed) > 0 {
		return errors.Join(slices.Collect(maps.Values(failed))...)
	}
	g.settled.Store(t.GetFloor()) // lower than by a call at the same time only costs another look
	return nil
}

// settleLed is settle for the shards that this node leads, which does not depend on other shards.
// settled has the floor up to which each is done.
func (g *Guard) settleLed(ctx context.Context, shards []api.ShardStatus, settled map[uint64]uint64) error {
	t, due := g.table.Load(), make(map[uint64][]*queryv1.Query)
	for _, s := range shards {
		if s.IsLeader && s.Shard != api.SystemShard && t.GetEnabled() && settled[s.Shard] < t.GetFloor() {
			due[s.Shard] = nil
		}
	}
	maps.DeleteFunc(settled, func(id, _ uint64) bool {
		return !slices.ContainsFunc(shards, func(s api.ShardStatus) bool { return s.Shard == id })
	})
	if len(due) == 0 {
		return nil
	}
	behind := func(shard uint64) bool { return g.cluster.Floor(shard) < t.GetFloor() }
	var unraised error
	if slices.ContainsFunc(slices.Collect(maps.Keys(due)), behind) {
		brief, cancel := context.WithTimeout(ctx, quorumWait)
		defer cancel()
		unraised = g.cluster.Tables().RaiseFloors(brief)
	}
	pages, err := g.firstPages(ctx)
	if err != nil {
		return err
	}
	for shard := range due {
		if due[shard] = pages[shard]; behind(shard) {
			delete(due, shard)
			err = unraised
		}
	}
	failed := g.settleShards(ctx, t, due)
	for shard := range due {
		if failed[shard] == nil {
			settled[shard] = t.GetFloor()
		}
		err = cmp.Or(err, failed[shard])
	}
	return err
}

// firstPages returns the queries for the first waits of all namespaces, by shard.
func (g *Guard) firstPages(ctx context.Context) (map[uint64][]*queryv1.Query, error) {
	namespaces, err := g.cluster.ListNamespaces(ctx)
	pages := make(map[uint64][]*queryv1.Query)
	for _, ns := range namespaces {
		if ns.GetState() == logv1.Namespace_STATE_ACTIVE {
			pages[ns.GetShardId()] = append(pages[ns.GetShardId()], waitsOf(ns.GetId(), nil))
		}
	}
	return pages, err
}

// settleShards settles shards concurrently, so that an unavailable one does not stop the others, and
// returns the errors by shard.
func (g *Guard) settleShards(ctx context.Context, t *table, pages map[uint64][]*queryv1.Query) map[uint64]error {
	var mu sync.Mutex
	var running sync.WaitGroup
	failed := make(map[uint64]error)
	for shard, next := range pages {
		running.Go(func() {
			var err error
			for len(next) > 0 && err == nil {
				next, err = g.settlePages(ctx, t, shard, next)
			}
			if refused, ok := errors.AsType[*api.RefusedError](err); err == nil || ok && refused.Refusal.GetReason() == logv1.Reason_REASON_NAMESPACE_NOT_FOUND {
				return // a deleted shard has no waits
			}
			mu.Lock()
			defer mu.Unlock()
			failed[shard] = err
		})
	}
	running.Wait()
	return failed
}

func waitsOf(namespace uint32, from []byte) *queryv1.Query {
	return &queryv1.Query{NamespaceId: namespace, Body: &queryv1.Query_ListWaits{ListWaits: &queryv1.ListWaits{From: from}}}
}

// settlePages does so for a page of waits of each of some namespaces, and returns the queries for
// the next pages.
func (g *Guard) settlePages(ctx context.Context, t *table, shard uint64, pages []*queryv1.Query) (next []*queryv1.Query, err error) {
	denied := make(map[uint32][]*queryv1.Wait)
	err = g.cluster.QueryAll(ctx, shard, api.ReadOptions{}, pages, func(i int, answer *queryv1.Answer) {
		namespace, page := pages[i].GetNamespaceId(), answer.GetListWaits()
		for _, wait := range page.GetWaits() {
			if t.cancels(namespace, wait) != nil {
				denied[namespace] = append(denied[namespace], wait)
			}
		}
		if len(page.GetNext()) > 0 {
			next = append(next, waitsOf(namespace, page.GetNext()))
		}
	})
	if err != nil || len(denied) == 0 {
		return next, err
	}
	// A wait may have begun under a permission that was granted after t.
	if t, err = g.latest(ctx); err != nil {
		return next, err
	}
	var lost []*logv1.Command
	for namespace, waits := range denied {
		for _, wait := range waits {
			if cancel := t.cancels(namespace, wait); cancel != nil {
				lost = append(lost, cancel)
			}
		}
	}
	if len(lost) == 0 {
		return next, nil
	}
	g.cluster.ProposeAll(ctx, shard, lost, func(outcomes []api.Outcome) {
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
	if wait.GetOwner() == 0 || !t.GetEnabled() {
		return nil // the wait began without authentication, or it is disabled now
	}
	asked, cancel := t.waitCommands(namespace, wait)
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

// waitCommands returns a command that needs the same permissions as a wait, and one that cancels it.
func (t *table) waitCommands(namespace uint32, wait *queryv1.Wait) (asked, cancel *logv1.Command) {
	asked, cancel = &logv1.Command{NamespaceId: namespace}, entry.Internal(&logv1.Command{NamespaceId: namespace}, t.GetFloor())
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
	return asked, cancel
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
			return &api.RefusedError{Refusal: refusal}
		}
		select {
		case <-t.replaced:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
