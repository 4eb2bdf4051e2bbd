package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

const (
	// roomPause is how often a node checks its disk. The room that must stay free has
	// to hold most of what is written in between.
	roomPause = 100 * time.Millisecond
	// looksPerState is the number of disk checks per check of the state's size.
	looksPerState = 10
	// peerRoomPause is how often a node asks each other node about its disk.
	peerRoomPause = 500 * time.Millisecond
	// mostPending is more than all replicas together can have in memory to be written.
	mostPending = 4 << 30
)

// checkLeastRoom returns an error if the disk is too small to ever have enough room.
func (c *Cluster) checkLeastRoom() error {
	if c.cfg.LeastRoom == nil {
		return nil
	}
	_, total, err := c.cfg.DiskRoom(c.cfg.Dir)
	if err != nil {
		return nil // watchRoom logs it
	}
	if least := c.cfg.LeastRoom(total); least >= total {
		return fmt.Errorf("the disk of %s has %d MiB in all, and %d MiB must stay free, so all writes would be refused; lower that minimum",
			c.cfg.Dir, total>>20, least>>20)
	}
	return nil
}

// watchRoom checks this node's disk periodically until ctx is done.
func (c *Cluster) watchRoom(ctx context.Context) {
	if c.cfg.LeastRoom == nil {
		return
	}
	if c.cfg.Quota > 0 {
		var measuring sync.WaitGroup
		defer measuring.Wait()
		measuring.Go(func() { c.watchQuota(ctx) })
	}
	ticker := time.NewTicker(roomPause)
	defer ticker.Stop()
	silent := false
	for looks := 0; ; looks++ {
		if looks%looksPerState == 0 {
			c.room.setState(c.StateBytes() + c.pending())
		}
		err := c.checkRoom(ctx)
		if err != nil && !silent && !errors.Is(err, errors.ErrUnsupported) {
			c.log.Warn().Err(err).Msg("cannot read the free disk space; the disk is not watched until that succeeds")
		}
		silent = err != nil
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// checkRoom checks this node's disk once, and starts reclaiming space if little is
// left.
func (c *Cluster) checkRoom(ctx context.Context) error {
	c.room.checking.Lock()
	defer c.room.checking.Unlock()
	free, total, err := c.cfg.DiskRoom(c.cfg.Dir)
	if err != nil {
		return err
	}
	own := DiskRoom{Free: free, Least: c.cfg.LeastRoom(total)}
	if free < own.Least+mostPending {
		own.Free = max(0, own.Free-c.pending()) // more may be waiting than there is room for
	}
	logFree, logLeast, apart := c.logRoom()
	own.LogFull = apart && logFree < logLeast
	own.OverQuota = c.room.overQuota.Load()
	wasShort := c.DiskRoom().Short
	c.room.setOwn(&own, time.Now())
	if wasShort && !own.Short {
		c.announceRoom(ctx) // first, so that the leaders accept writes when this node lists no alarm
	}
	c.setRoom(c.id.Name, own.Short, 0)
	// Reclaiming takes some room itself: without any, the attempt would end the
	// process.
	if (own.Free < 2*own.Least || own.OverQuota || apart && logFree < 2*logLeast) && free > own.Least/8 {
		select {
		case c.reclaim <- struct{}{}:
		default:
		}
	}
	return nil
}

// pending returns how many bytes the replicas have in memory to be written.
func (c *Cluster) pending() (bytes int64) {
	for _, s := range c.shards {
		bytes += s.machine.PendingBytes()
	}
	return bytes
}

// setRoom records whether a node is short of room, and logs changes.
func (c *Cluster) setRoom(node string, short bool, lasts time.Duration) {
	changed, all := c.room.setShort(node, short, lasts, time.Now())
	if !changed {
		return
	}
	switch own := c.DiskRoom(); {
	case short && node == c.id.Name && own.OverQuota:
		c.log.Error().Int64("state_bytes", c.StateBytes()).Int64("quota_bytes", c.cfg.Quota).
			Msg("the state has reached the quota: until it is smaller, the cluster refuses writes that make it larger; compact the history, delete keys, or raise --quota-backend-bytes")
	case short && node == c.id.Name && own.LogFull:
		c.log.Error().Str("dir", c.cfg.WALDir).
			Msg("the disk of the Raft log is nearly full: until there is room, the cluster refuses writes that make its state larger")
	case short && node == c.id.Name:
		c.log.Error().Int64("free_bytes", own.Free).Int64("least_bytes", own.Least).Str("dir", c.cfg.Dir).
			Msg("the disk is nearly full: until there is room, the cluster refuses writes that make its state larger; reads and releases still work, and deletes as far as there is room")
	case short:
		c.log.Warn().Str("peer", node).Msg("a node's disk is nearly full, or its state has reached the quota: until there is room, the cluster refuses writes that make its state larger")
	default:
		c.log.Info().Str("peer", node).Bool("all", all).Msg("the node's disk has room again")
	}
}

// watchRoomOf asks another node about its disk periodically until ctx is done.
func (c *Cluster) watchRoomOf(ctx context.Context, p *peer) {
	defer func() { c.room.setShort(p.name, false, 0, time.Now()) }() // a removed node blocks nobody
	for pause.For(ctx, peerRoomPause) {
		switch err := c.pollRoom(ctx, p); {
		case err == nil:
		case c.room.overdue(p.name, time.Now()):
			c.setRoom(p.name, false, 0)
		}
	}
}

// pollRoom asks another node about its disk and records the response. Polls of one node do not
// overlap, so that an older response cannot replace a newer one.
func (c *Cluster) pollRoom(ctx context.Context, p *peer) error {
	p.polling.Lock()
	defer p.polling.Unlock()
	answer, err := c.ask(ctx, p, &peerv1.StatusRequest{})
	if err != nil {
		return err
	}
	c.room.setSpare(p.name, answer.SpareBytes, time.Now())
	c.setRoom(p.name, answer.GetNoSpace(), peerRoomLasts)
	return nil
}
