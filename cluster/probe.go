package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// probePause is the time between two probes of a peer. It is halved while the peer does not
// respond as the member that it should be.
const probePause = 500 * time.Millisecond

// watchPeer probes another node until ctx is done. The headers of a probe tell it that this node
// is running, and where.
func (c *Cluster) watchPeer(ctx context.Context, name string) {
	defer c.conflicts.forget(name)
	select {
	case <-c.running:
	case <-ctx.Done():
		return
	}
	for {
		wait := probePause
		if !c.reach(ctx, name) {
			wait /= 2
		}
		if !pause.For(ctx, wait) {
			return
		}
	}
}

// reach asks a node who it is, learns its address and records a conflict. If the node does not
// respond at its known address, reach also tries the registered and the configured one. It reports whether the node
// responded as the member that it should be.
func (c *Cluster) reach(ctx context.Context, name string) bool {
	p := c.peer(name)
	if p == nil {
		return true // it was removed meanwhile
	}
	conflict := ""
	urls := []string{p.address(), c.directory.node(name).GetPeerUrl(), c.directory.configured[name]}
	for i, url := range urls {
		if url == "" || slices.Contains(urls[:i], url) {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, identifyTimeout)
		if i == 0 {
			asking = c.withClaim(asking, name)
		}
		answer, err := peerService(c.client, url).Identify(asking,
			&peerv1.IdentifyRequest{ClusterId: c.id.ClusterID, Name: c.id.Name})
		cancel()
		if err != nil {
			if i == 0 && connect.CodeOf(err) == connect.CodePermissionDenied {
				conflict = fmt.Sprintf("node %q does not know this node, or rejects its certificate: see the log of that node", name)
			}
			continue
		}
		if answer.GetFormerClusterId() == c.id.ClusterID {
			c.deposed(answer)
		}
		mismatch := c.mismatch(name, url, answer)
		if mismatch == "" {
			if c.confirmsRemoval(answer) {
				c.fatal(&RemovedError{c.id.Name})
			}
			c.conflicts.probe(name, "")
			c.directory.found(name, url)
			if leader, _ := c.shards[systemShard].leader(); leader.LeaderID == 0 && c.knownBy(answer) {
				c.directory.hear(answer.GetNodes())
			}
			return true
		}
		if i == 0 {
			conflict = mismatch
		}
	}
	if conflict == "" {
		c.conflicts.forget(name)
	} else if c.conflicts.probe(name, conflict) {
		c.log.Warn().Str("peer", name).Msg(conflict)
	}
	return false
}

// mismatch returns why the node that responded at a URL is not the member with a name, or "".
func (c *Cluster) mismatch(name, url string, answer *peerv1.IdentifyResponse) string {
	record, self := c.directory.node(name), answer.GetSelf()
	switch {
	case answer.GetName() != name:
		return fmt.Sprintf("node %q of cluster %s is running at %s, the address of node %q: stop it or correct its --name, and start %s",
			answer.GetName(), formatID(answer.GetClusterId()), url, name, name)
	case answer.GetClusterId() != c.id.ClusterID:
		return conflictWith(name, "belongs to another cluster, "+formatID(answer.GetClusterId()))
	case record.GetIncarnation() != 0 && self.GetGeneration() == record.GetGeneration() && self.GetIncarnation() != record.GetIncarnation():
		return conflictWith(name, "is running with a data directory other than the registered one")
	case answer.GetIncarnation() != 0 && answer.GetGeneration() == c.id.Generation && answer.GetIncarnation() != c.id.Incarnation:
		return conflictWith(name, "has the data of another cluster with the same token and names")
	}
	return ""
}

// knownBy reports whether a peer has this node as a member, with its data directory or none yet.
func (c *Cluster) knownBy(answer *peerv1.IdentifyResponse) bool {
	if answer.GetIncarnation() != 0 {
		return answer.GetIncarnation() == c.id.Incarnation
	}
	expected := answer.GetAwaited() || answer.GetMustJoin() && answer.GetGeneration() == c.id.Generation
	return expected && !hasRegistered(c.directory.node(c.id.Name))
}

// confirmsRemoval reports whether a member's response proves that this node was removed. A member
// that is behind may report the removal of an earlier node with the same name.
func (c *Cluster) confirmsRemoval(answer *peerv1.IdentifyResponse) bool {
	generation := answer.GetRemovedGeneration() // older releases do not report it
	switch {
	case !answer.GetRemoved():
		return false
	case generation == 0 && c.leaving():
		return true
	}
	return max(1, generation) >= c.id.Generation && (c.leaving() || c.conclusive(answer.GetName(), (&RemovedError{c.id.Name}).Error()))
}

// leaving reports whether this node's own table says that it is being removed.
func (c *Cluster) leaving() bool {
	own := c.directory.node(c.id.Name)
	return own.GetStage() == logv1.Node_STAGE_REMOVING && own.GetReplicaId() == c.id.ReplicaID
}

// warnOfNonMembers logs the configured nodes that are not members, once this node is ready.
func (c *Cluster) warnOfNonMembers(ctx context.Context) {
	select {
	case <-c.ready:
	case <-ctx.Done():
		return
	}
	var others []string
	for _, p := range c.cfg.InitialCluster {
		if !c.directory.knows(p.Name) {
			others = append(others, p.Name)
		}
	}
	if len(others) > 0 {
		c.log.Warn().Msgf("--initial-cluster lists nodes that are not members of this node's cluster: %s; the flag only applies to an empty data directory. "+
			"To add a node, run `conclave member add NAME --peer-urls URL` and start it with an empty data directory; otherwise remove it from the flag",
			strings.Join(others, ", "))
	}
}
