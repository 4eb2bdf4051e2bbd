package cluster

import (
	"context"
	"slices"
	"strings"
	"sync"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// report is what a configured peer knows about this node: a response, or an error.
type report struct {
	peer   Peer
	answer *peerv1.IdentifyResponse
	err    error
	// etcd reports whether the peer is an etcd. Only findEtcd sets it.
	etcd bool
}

// survey sends Identify to the other nodes of the configuration, in parallel. With ownURL, a
// member that was added without a name at that URL gets this node's name. The survey ends
// early after a response for which enough, if not nil, returns true.
func (c *Cluster) survey(ctx context.Context, ownURL string, enough func(*peerv1.IdentifyResponse) bool) []report {
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	var reports []report
	for _, p := range c.cfg.InitialCluster {
		if p.Name != c.cfg.Name {
			reports = append(reports, report{peer: p})
		}
	}
	var asking sync.WaitGroup
	for i := range reports {
		r := &reports[i]
		asking.Go(func() {
			r.answer, r.err = c.askAbout(ctx, r.peer.URL, ownURL)
			if r.err == nil && enough != nil && enough(r.answer) {
				cancel()
			}
		})
	}
	asking.Wait()
	return reports
}

// askAbout asks a node of any cluster what it knows about this node.
func (c *Cluster) askAbout(ctx context.Context, url, ownURL string) (*peerv1.IdentifyResponse, error) {
	service := peerService(c.client, url)
	req := &peerv1.IdentifyRequest{
		ClusterId: c.id.ClusterID, Name: c.cfg.Name, PeerUrl: ownURL, TokenId: clusterID(c.cfg.ClusterToken, nil),
	}
	answer, err := service.Identify(ctx, req)
	if err != nil || answer.GetClusterId() == c.id.ClusterID || answer.GetSameToken() {
		return answer, err
	}
	req.ClusterId = answer.GetClusterId() // a node only responds in full to a request for its own cluster
	return service.Identify(ctx, req)
}

// findEtcd marks the peers that did not respond because they are etcds.
func (c *Cluster) findEtcd(ctx context.Context, reports []report) {
	var asking sync.WaitGroup
	for i := range reports {
		if r := &reports[i]; r.err != nil && !timedOut(r.err) {
			asking.Go(func() { r.etcd = ServedByEtcd(ctx, &c.cfg, r.peer.URL) })
		}
	}
	asking.Wait()
}

// view is what the nodes of one cluster know about this node.
type view struct {
	// IdentifyResponse is the most recent of their responses.
	*peerv1.IdentifyResponse
	nodes     []string
	sameToken bool
}

// views groups the responses by cluster.
func views(reports []report) []*view {
	var all []*view
	for _, r := range reports {
		if r.err != nil {
			continue
		}
		i := slices.IndexFunc(all, func(v *view) bool { return v.GetClusterId() == r.answer.GetClusterId() })
		if i < 0 {
			i, all = len(all), append(all, &view{IdentifyResponse: r.answer})
		}
		v := all[i]
		v.nodes = append(v.nodes, r.answer.GetName())
		v.sameToken = v.sameToken || r.answer.GetSameToken()
		if moreRecent(r.answer, v.IdentifyResponse) {
			v.IdentifyResponse = r.answer
		}
	}
	return all
}

// moreRecent reports whether response a reflects a later membership than b.
func moreRecent(a, b *peerv1.IdentifyResponse) bool {
	// Within a generation, a node is expected, then registered, then removed.
	progress := func(r *peerv1.IdentifyResponse) []uint64 {
		switch {
		case r.GetRemoved():
			return []uint64{r.GetRemovedGeneration(), 4} // older releases report no generation
		case r.GetMustJoin():
			return []uint64{r.GetGeneration(), 2}
		case r.GetKnown():
			return []uint64{r.GetGeneration(), 3}
		case r.GetAwaited():
			return []uint64{0, 1}
		}
		return nil
	}
	return slices.Compare(progress(a), progress(b)) > 0
}

// expects reports whether the cluster is waiting for a node with this name and no data.
func (v *view) expects() bool { return v.GetMustJoin() || v.GetAwaited() }

// knows reports whether the cluster has or had a member with this node's name.
func (v *view) knows() bool { return v.GetKnown() || v.GetRemoved() || v.GetAwaited() }

// expectedURL returns the peer URL that the cluster has for the member with a name.
func (v *view) expectedURL(name string) string {
	for _, node := range v.GetNodes() {
		if node.GetName() == name {
			return node.GetPeerUrl()
		}
	}
	return v.GetFounderUrl()
}

// label names the cluster in a message.
func (v *view) label() string {
	return "cluster " + formatID(v.GetClusterId()) + " (" + strings.Join(v.nodes, ", ") + ")"
}
