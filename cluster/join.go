package cluster

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// removalPause is how long a node that is being removed waits before it asks again whether it
// is out.
const removalPause = 100 * time.Millisecond

// awaitRemoval ends this node when it was removed. The other nodes say so, because it leaves
// the system shard before that is on record.
func (c *Cluster) awaitRemoval(ctx context.Context) {
	for {
		changed := c.directory.change()
		if c.leaving() {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
	for pause.For(ctx, removalPause) {
		for _, name := range c.peerNames() {
			c.reach(ctx, name)
		}
	}
}

// whyOut returns the error of a node that finds in its own log that it is out of the cluster: it
// was removed, unless a member says that it was replaced.
func (c *Cluster) whyOut(ctx context.Context) error {
	for name, url := range c.directory.configured {
		if name == c.id.Name {
			continue
		}
		answer := c.identifyAt(ctx, url)
		if answer.GetClusterId() == c.id.ClusterID && answer.GetKnown() {
			return lost(c.id.Name, "the cluster has replaced this node")
		}
	}
	return &RemovedError{c.id.Name}
}

// found records the address at which a node answered.
func (d *directory) found(name, url string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.urlLocked(name) != url {
		d.mu.moved[name] = url
		d.spreadLocked()
	}
}

// register puts this node on record with its current addresses, and then waits until it finds
// itself there, for the default namespace, and for a leader of every shard. After that the node is
// part of the cluster and serves.
func (c *Cluster) register(ctx context.Context) {
	c.yieldToOlder(ctx)
	for {
		cmd, complete := c.registration()
		result, err := c.Propose(ctx, systemShard, cmd)
		if err == nil && result.GetRefusal() == nil {
			if !complete {
				c.work.Go(func() { c.registerStart(ctx) })
			}
			break
		}
		switch result.GetRefusal().GetReason() {
		case logv1.Reason_REASON_UNSPECIFIED:
		case logv1.Reason_REASON_NODE_REPLACED:
			c.history.withdraw(c.cfg.Dir)
			c.fatal(lost(c.id.Name, result.GetRefusal().GetDetail()))
			return
		default:
			c.fatal(errors.New("the cluster does not accept this node: " + result.GetRefusal().GetDetail()))
			return
		}
		c.log.Debug().Err(err).Msg("cannot register this node yet")
		if c.id.Join {
			c.learnNodes(ctx) // some peers may have been down at the start
		}
		if !pause.For(ctx, joinPause) {
			return
		}
	}
	for {
		changed := c.directory.change()
		// Before it knows its own record, it takes its program for an old one.
		if c.directory.node(c.id.Name).GetFormat() == c.format && c.directory.namespace(DefaultNamespace) != nil {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
	for _, s := range c.shards {
		if _, _, err := c.waitLeader(ctx, s); err != nil {
			return // stopping
		}
	}
	close(c.ready)
}

// ensurePeer adds a peer, or updates its address.
func (c *Cluster) ensurePeer(name, url string) {
	c.peersMu.Lock()
	defer c.peersMu.Unlock()
	if p := c.peers[name]; p != nil {
		p.moveTo(url)
		return
	}
	if c.loops.Err() != nil {
		return
	}
	p := newPeer(name, url, c.client)
	c.peers[name] = p
	var known context.Context
	known, p.forget = context.WithCancel(c.loops)
	c.work.Go(func() { p.calls.run(known) })
	c.work.Go(func() { c.watchRoomOf(known, p) })
	c.work.Go(func() { c.watchPeer(known, name) })
}

// dropPeer forgets a node that was removed.
func (c *Cluster) dropPeer(name string) {
	c.peersMu.Lock()
	defer c.peersMu.Unlock()
	if p := c.peers[name]; p != nil {
		p.forget()
		delete(c.peers, name)
	}
}

// peer returns another node, nil if unknown.
func (c *Cluster) peer(name string) *peer {
	c.peersMu.Lock()
	defer c.peersMu.Unlock()
	return c.peers[name]
}

// peerOf returns the peer with a replica ID, nil if unknown.
func (c *Cluster) peerOf(replica uint64) *peer {
	return c.peer(c.directory.nameOf(replica))
}

// peerNames returns the names of the other nodes.
func (c *Cluster) peerNames() []string {
	c.peersMu.Lock()
	defer c.peersMu.Unlock()
	return slices.Collect(maps.Keys(c.peers))
}
