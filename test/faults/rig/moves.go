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

// move requests a move through a random node, and reports whether the same process then showed it as
// complete. The table of any other process may be older than the request.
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
	for pause.For(ctx, movePoll) {
		row, err := ask.row(ctx, via, shard)
		if via.PID() != pid {
			return false
		}
		if now := c.voters(row); err == nil && slices.Contains(now, to) && !slices.Contains(now, from) {
			return true
		}
	}
	return false
}
