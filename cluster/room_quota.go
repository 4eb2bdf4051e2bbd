package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// beforeAlarmTimeout limits how long a node reclaims space before it raises the alarm.
const beforeAlarmTimeout = 500 * time.Millisecond

// catchUpTimeout limits how long a node that is over its quota waits for the deletes and
// compactions that it has not applied yet, before it defragments.
const catchUpTimeout = 2 * time.Second

// StateBytes returns the size of this node's replicas: their tables, and the writes that are still
// in memory. The status, the metrics and the quota all use it.
func (c *Cluster) StateBytes() (bytes int64) {
	for _, s := range c.shards {
		bytes += s.machine.DiskBytes()
	}
	return bytes
}

// watchQuota compares the state with the quota periodically until ctx is done.
func (c *Cluster) watchQuota(ctx context.Context) {
	for c.measureQuota(ctx); pause.For(ctx, roomPause); {
		c.measureQuota(ctx)
	}
}

// measureQuota compares the state with the quota. checkRoom acts on the result.
func (c *Cluster) measureQuota(ctx context.Context) {
	c.room.measuring.Lock()
	defer c.room.measuring.Unlock()
	over := func() bool { return c.StateBytes() > c.cfg.Quota }
	if !c.room.overQuota.Load() {
		// Overwritten records and uncompressed writes in memory must not raise an alarm that
		// would end a moment later. So flush first, then rewrite tables for a limited time.
		ctx, cancel := context.WithTimeout(ctx, beforeAlarmTimeout)
		defer cancel()
		for _, least := range []int64{math.MaxInt64, 0} {
			for _, s := range c.shards {
				if !over() {
					return
				}
				s.reclaim(ctx, least)
			}
		}
	}
	c.room.overQuota.Store(over())
}

// catchUp waits until this node has applied what was acknowledged before the call, if there is a quorum.
func (c *Cluster) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	if err := c.ReadShards(ctx, ReadOptions{}); err != nil {
		c.log.Debug().Err(err).Msg("defragmenting without the latest writes")
	}
}

// recheckQuota ends the quota's alarm on all nodes if the state fits again.
func (c *Cluster) recheckQuota(ctx context.Context) error {
	if c.cfg.Quota <= 0 || c.cfg.LeastRoom == nil {
		return nil
	}
	c.measureQuota(ctx)
	if err := c.checkRoom(ctx); !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}

// announceRoom tells the other nodes that this node's alarm has ended, and waits for them. A node
// that misses this finds out at its next poll.
func (c *Cluster) announceRoom(ctx context.Context) {
	var asking sync.WaitGroup
	for _, node := range c.directory.records() {
		if p := c.peer(node.GetName()); p != nil {
			asking.Go(func() {
				if _, err := c.ask(ctx, p, &peerv1.StatusRequest{RecheckNode: c.id.Name}); err != nil {
					c.log.Debug().Err(err).Str("peer", p.name).Msg("cannot announce the end of the NOSPACE alarm")
				}
			})
		}
	}
	asking.Wait()
}

// serveRoom carries out the parts of another node's status request that concern the alarm.
func (c *Cluster) serveRoom(ctx context.Context, req *peerv1.StatusRequest) error {
	if p := c.peer(req.GetRecheckNode()); p != nil {
		return c.pollRoom(ctx, p)
	}
	if req.GetReclaim() && c.DiskRoom().Short {
		return c.Defragment(ctx)
	}
	return nil
}

// Disarm defragments all nodes that have a NOSPACE alarm. When it returns, the alarms of those that
// are within their quota again have ended on all reachable nodes.
func (c *Cluster) Disarm(ctx context.Context) error {
	names := c.room.shortNodes()
	failed := make([]error, len(names))
	var working sync.WaitGroup
	for i, name := range names {
		working.Go(func() { failed[i] = c.disarm(ctx, name) })
	}
	working.Wait()
	return errors.Join(failed...)
}

func (c *Cluster) disarm(ctx context.Context, name string) error {
	p := c.peer(name)
	if p == nil {
		return c.Defragment(ctx)
	}
	_, err := p.service().Status(ctx, &peerv1.StatusRequest{Reclaim: true})
	if err == nil {
		err = c.pollRoom(ctx, p)
	}
	if err != nil {
		c.log.Warn().Err(err).Str("peer", name).Msg("cannot defragment the node to end its NOSPACE alarm")
		return fmt.Errorf("%w: node %s did not respond", ErrUnavailable, name)
	}
	return nil
}
