package registration

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

const (
	// probePause is the time between two probes of a peer. It is halved while the peer does not
	// respond as the member that it should be.
	probePause = 500 * time.Millisecond
	// steadyPause is added while the system shard has a leader and the peer's process keeps returning
	// its status, because the number of probes grows with the square of the number of nodes.
	steadyPause = 5 * time.Second
)

// WatchPeer probes another node until ctx is done. The headers of a probe tell it that this node
// is running, and where.
func (r *Registrar) WatchPeer(ctx context.Context, p *peers.Peer) {
	name := p.Name()
	defer r.conflicts.forget(name)
	select {
	case <-r.running:
	case <-ctx.Done():
		return
	}
	for ctx.Err() == nil {
		if !r.probePeer(ctx, name) {
			pause.For(ctx, probePause/2)
			continue
		}
		pause.For(ctx, probePause)
		if leader, moved := r.replicas.System().Leadership(); leader.Leader != 0 {
			select {
			case <-time.After(steadyPause):
			case <-p.Disturbed():
			case <-moved:
			case <-ctx.Done():
			}
		}
	}
}

// probePeer asks a node who it is, learns its address and records a conflict. If the node does not
// respond at its known address, probePeer also tries the registered and the configured one. It reports whether the node
// responded as the member that it should be.
func (r *Registrar) probePeer(ctx context.Context, name string) bool {
	p := r.peers.Get(name)
	if p == nil {
		return true // it was removed meanwhile
	}
	conflict := ""
	urls := []string{p.URL(), r.catalog.Node(name).GetPeerUrl(), r.catalog.ConfiguredURL(name)}
	for i, url := range urls {
		if url == "" || slices.Contains(urls[:i], url) {
			continue
		}
		asking := ctx
		if i == 0 {
			asking = r.withClaim(asking, name)
		}
		response, err := r.opts.Client.Identify(asking, url)
		if err != nil {
			if i == 0 && connect.CodeOf(err) == connect.CodePermissionDenied {
				conflict = fmt.Sprintf("node %q does not know this node, or rejects its certificate: see the log of that node", name)
			}
			continue
		}
		if response.GetFormerClusterId() == r.id.ClusterID {
			r.noteSuccessor(name, response)
		}
		r.noteCluster(name, response)
		mismatch := r.mismatch(name, url, response)
		if mismatch == "" {
			if r.confirmsRemoval(response) {
				r.opts.Fatal(&api.RemovedError{Name: r.id.Name})
			}
			r.met.Store(name, true)
			r.conflicts.probe(name, "")
			r.catalog.SetAddress(name, url)
			if leader, _ := r.replicas.System().Leadership(); leader.Leader == 0 && r.knownBy(response) {
				r.catalog.Hear(response.GetNodes())
			}
			return true
		}
		if i == 0 {
			conflict = mismatch
		}
	}
	if conflict == "" {
		r.conflicts.forget(name)
	} else if r.conflicts.probe(name, conflict) {
		r.log.Warn().Str("peer", name).Msg(conflict)
	}
	return false
}

// mismatch returns why the node that responded at a URL is not the member with a name, or "".
func (r *Registrar) mismatch(name, url string, response *peerv1.IdentifyResponse) string {
	record, self := r.catalog.Node(name), response.GetSelf()
	switch {
	case response.GetName() != name:
		return fmt.Sprintf("node %q of cluster %s is running at %s, the address of node %q: stop it or correct its --name, and start %s",
			response.GetName(), api.FormatID(response.GetClusterId()), url, name, name)
	case response.GetFormerClusterId() == r.id.ClusterID:
		return fmt.Sprintf("node %q has left for the new cluster %s, which --force-new-cluster made from this one", name, api.FormatID(response.GetClusterId()))
	case response.GetClusterId() != r.id.ClusterID:
		return conflictWith(name, "belongs to another cluster, "+api.FormatID(response.GetClusterId()))
	case record.GetIncarnation() != 0 && self.GetGeneration() == record.GetGeneration() && self.GetIncarnation() != record.GetIncarnation():
		return conflictWith(name, "is running with a data directory other than the registered one")
	case response.GetIncarnation() != 0 && response.GetGeneration() == r.id.Generation && response.GetIncarnation() != r.id.Incarnation:
		return conflictWith(name, "has the data of another cluster with the same token and names")
	}
	return ""
}

// knownBy reports whether a peer has this node as a member, with its data directory or none yet.
func (r *Registrar) knownBy(response *peerv1.IdentifyResponse) bool {
	if response.GetIncarnation() != 0 {
		return response.GetIncarnation() == r.id.Incarnation
	}
	expected := response.GetAwaited() || response.GetMustJoin() && response.GetGeneration() == r.id.Generation
	return expected && !hasRegistered(r.catalog.Node(r.id.Name))
}

// warnOfNonMembers logs the configured nodes that are not members, once this node is ready.
func (r *Registrar) warnOfNonMembers(ctx context.Context) {
	select {
	case <-r.ready:
	case <-ctx.Done():
		return
	}
	var others []string
	for _, p := range r.catalog.Configured() {
		if !r.catalog.Knows(p.Name) {
			others = append(others, p.Name)
		}
	}
	if len(others) > 0 {
		r.log.Warn().Msgf("--initial-cluster lists nodes that are not members of this node's cluster: %s; the flag only applies to an empty data directory. "+
			"To add a node, run `conclave member add NAME --peer-urls URL` and start it with an empty data directory; otherwise remove it from the flag",
			strings.Join(others, ", "))
	}
}

// withClaim adds this node's record of a peer to a request, if that peer has ever had data.
func (r *Registrar) withClaim(ctx context.Context, name string) context.Context {
	record := r.catalog.Node(name)
	if record.GetIncarnation() == 0 && record.GetGeneration() <= 1 {
		return ctx
	}
	info, _ := r.replicas.System().Leadership()
	return peers.WithClaim(ctx, peers.Claim{
		Name: name, Incarnation: record.GetIncarnation(), TokenID: datadir.TokenID(r.id.Token), Quorum: info.Leader != 0,
	})
}

// noteSuccessor handles a member that has made another cluster from this one. If this node has never reached it since
// its own start, it is probably one of the nodes that were taken for lost, and stops. Otherwise it only raises the
// alarm: the other cluster may have been made by mistake, while a quorum of this one was healthy.
func (r *Registrar) noteSuccessor(name string, by *peerv1.IdentifyResponse) {
	if _, met := r.met.Load(name); !met {
		r.opts.Fatal(api.Replaced(by))
	}
	if r.successor.Swap(by.GetClusterId()) != by.GetClusterId() {
		r.log.Error().Msgf("node %q has created a new cluster, %s, from this one with --force-new-cluster, so there are now two clusters: "+
			"stop the nodes of the one that you do not need, and join them to the other with empty data directories",
			by.GetName(), api.FormatID(by.GetClusterId()))
	}
}
