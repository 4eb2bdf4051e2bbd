package cluster

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// stopTimeout is how long Stop tries to hand over the leadership of all shards.
const stopTimeout = 2 * handOverTimeout

// Stop hands over the leadership of this node's shards and closes everything. Calls
// return ErrStopped meanwhile. Stop returns when all goroutines have ended.
func (c *Cluster) Stop(ctx context.Context) error {
	c.stopOnce.Do(func() {
		c.turnAway()
		c.handOver(ctx)
		c.part(ctx)
		c.close()
	})
	return nil
}

// Kill closes everything without a word to other nodes, as if the process had been killed.
func (c *Cluster) Kill() {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	_ = c.server.Close() // before calls get an answer
	_ = c.Stop(now)
}

// partTimeout is how long Stop waits for other nodes to end their streams of commands.
// Those of older releases never do.
const partTimeout = time.Second

// part waits until other nodes send no more commands and have the outcomes of all that they
// sent: without them, they could not tell whether to try again.
func (c *Cluster) part(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, partTimeout)
	defer cancel()
	close(c.parting)
	for c.streams.Load() > 0 && pause.For(ctx, 5*time.Millisecond) {
	}
}

// handOver hands the shards that this node leads over to other nodes, in parallel.
// Otherwise each shard would have no leader for an election timeout.
func (c *Cluster) handOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	done := make(chan struct{})
	n := 0
	for _, s := range c.shards {
		if !s.leads() {
			continue
		}
		n++
		go func() {
			defer func() { done <- struct{}{} }()
			if err := c.handOverShard(ctx, s); err != nil {
				s.log.Debug().Err(err).Msg("stopping as leader")
			}
		}()
	}
	for ; n > 0; n-- {
		<-done
	}
}

// close undoes start, however far that got.
func (c *Cluster) close() {
	c.turnAway()
	c.cfg.Clock.leave(c)
	c.peersMu.Lock() // no peer is added after this
	c.endLoops()
	c.peersMu.Unlock()
	for _, s := range c.shards {
		s.asLeader.Stop()
	}
	c.work.Wait()
	if c.server != nil {
		_ = c.server.Close()
	}
	if c.raft != nil {
		c.raft.close()
	}
	for _, s := range c.shards {
		if err := s.machine.Close(); err != nil {
			s.log.Error().Err(err).Msg("cannot close the state of the shard")
		}
	}
	if c.mux != nil {
		_ = c.mux.Close()
	} else {
		for _, ln := range c.cfg.PeerListeners {
			_ = ln.Close()
		}
	}
	c.served.Wait()
	if c.client != nil {
		c.client.CloseIdleConnections()
	}
	if c.release != nil {
		c.release()
	}
}
