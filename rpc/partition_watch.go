package rpc

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/streamlimit"
	"github.com/conclavehq/conclave/rpc/internal/translate"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// observerPause is the pause of an observer after it has read its group, for each partition. One read then serves
// many changes, and its share of the node's time does not grow with the group.
const observerPause = 50 * time.Microsecond

// partitionHandler has the stream of PartitionService.
type partitionHandler struct{ *core }

// ObserveGroup sends the owners of all partitions, then those that change.
func (h partitionHandler) ObserveGroup(ctx context.Context, req *conclavev1.ObserveGroupRequest, stream sender[*conclavev1.ObserveGroupResponse]) error {
	err := asked(req, func(c *check) {
		c.name("name", req.GetName())
		between(c, "of", req.GetOf(), 1, maxPartitions)
	})
	if err != nil {
		return err
	}
	if err := streamlimit.Watch(ctx, req.GetNamespace()); err != nil {
		return err
	}
	where, err := h.cluster.Namespace(ctx, req.GetNamespace())
	if err != nil {
		return apierror.Unanswered(ctx, err)
	}
	ctx, done := h.whileWatched(ctx, where.Shard)
	defer done()
	sub, err := h.cluster.Subscribe(ctx, where.Shard, feed.Group(where.ID, req.GetName()))
	if err != nil {
		return apierror.Unanswered(ctx, err)
	}
	defer sub.Close()
	sub.Charge(ctx)

	sent := slices.Repeat([]int64{-1}, int(req.GetOf()))
	for {
		answer, err := h.ask(ctx, where, linearizable, &queryv1.Query{Body: &queryv1.Query_GetGroup{
			GetGroup: &queryv1.GetGroup{Name: req.GetName(), Of: req.GetOf()},
		}})
		if err != nil {
			return err
		}
		if owners := changedOwners(answer.GetGetGroup().GetGroup(), sent); len(owners) > 0 {
			if err := stream.Send(&conclavev1.ObserveGroupResponse{Owners: owners}); err != nil {
				return err
			}
		}
		pause.For(ctx, time.Duration(len(sent))*observerPause)
		if _, err := sub.Next(ctx); err != nil && !errors.Is(err, feed.ErrLagging) && !errors.Is(err, feed.ErrReset) {
			return apierror.Unanswered(ctx, err)
		}
	}
}

// changedOwners returns the owners of the partitions whose tokens differ from those in sent, and updates those. A
// partition without an owner has the token 0.
func changedOwners(g *queryv1.GroupInfo, sent []int64) (changed []*conclavev1.PartitionOwner) {
	members, tokens := make([]*queryv1.GroupMember, len(sent)), make([]int64, len(sent))
	for _, m := range g.GetMembers() {
		for _, p := range slices.Concat(m.GetPartitions(), m.GetSurplus()) {
			for number := p.GetFirst(); number <= p.GetLast() && !m.GetEnded(); number++ {
				members[number], tokens[number] = m, p.GetToken()
			}
		}
	}
	owners := make(map[*queryv1.GroupMember]*conclavev1.PartitionOwner)
	for i, token := range tokens {
		if sent[i] == token {
			continue
		}
		sent[i] = token
		number, owner := uint32(i), owners[members[i]]
		if owner == nil {
			owner = translate.PartitionOwner(members[i])
			owners[members[i]], changed = owner, append(changed, owner)
		}
		if n := len(owner.Partitions); n > 0 && owner.Partitions[n-1].GetLast()+1 == number && owner.Partitions[n-1].GetToken() == token {
			owner.Partitions[n-1].Last = number
			continue
		}
		owner.Partitions = append(owner.Partitions, &conclavev1.PartitionRange{First: number, Last: number, Token: token})
	}
	return changed
}
