//go:build linux

package rig

import (
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// movePoll is how often a move's progress is checked.
const movePoll = 50 * time.Millisecond

// KeepMoving moves one random replica of a shard after another until ctx is done, and returns the
// number of moves that it saw complete. The cluster needs placement and a node without a replica.
func (c *Cluster) KeepMoving(ctx context.Context, shard uint64, r *rand.Rand) (moves int) {
	ask := newAsker(c.root)
	ask.client.Transport.(*http.Transport).DisableKeepAlives = false
	defer ask.client.CloseIdleConnections()
	for ctx.Err() == nil {
		if c.move(ctx, ask, shard, r) {
			moves++
		} else {
			pause.For(ctx, movePoll)
		}
	}
	return moves
}

// move requests a move through a random node, and reports whether it has completed. The table of any other
// process may be older than the request, until that process has done a linearizable read.
func (c *Cluster) move(ctx context.Context, ask *asker, shard uint64, r *rand.Rand) bool {
	via := c.nodes[r.IntN(len(c.nodes))]
	pid := via.PID()
	if pid == 0 || via.isPaused() {
		return false
	}
	row, err := ask.row(ctx, via, shard)
	voters := c.voters(row)
	if err != nil || voters == nil {
		return false
	}
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(n *Node) bool { return slices.Contains(voters, n.name) })
	from, to := voters[r.IntN(len(voters))], others[r.IntN(len(others))].name
	req := &conclavev1.MoveShardRequest{ShardId: shard, From: from, To: to}
	if ask.call(ctx, via, quickAnswer, "PlacementService/MoveShard", req, &conclavev1.MoveShardResponse{}) != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for began := time.Now(); pause.For(ctx, movePoll); {
		row, err := ask.row(ctx, via, shard)
		if via.PID() != pid {
			via = c.nodes[r.IntN(len(c.nodes))]
			if pid = via.PID(); ask.call(ctx, via, quickAnswer, "ClusterService/ListMembers", &conclavev1.ListMembersRequest{}, &conclavev1.ListMembersResponse{}) != nil {
				pid = -1
			}
			continue
		}
		now := c.voters(row)
		if err == nil && slices.Contains(now, to) && !slices.Contains(now, from) {
			return true
		}
		if err == nil && now != nil && time.Since(began) > quickAnswer { // it was canceled, as at a limit
			return false
		}
	}
	return false
}
