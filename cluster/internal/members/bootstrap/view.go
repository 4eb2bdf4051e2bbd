package bootstrap

import (
	"slices"
	"strings"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// view is what the nodes of one cluster know about this node.
type view struct {
	// IdentifyResponse is the most recent of their responses.
	*peerv1.IdentifyResponse
	nodes     []string
	sameToken bool
}

// views groups the responses by cluster.
func views(reports []peers.Report) []*view {
	var all []*view
	for _, r := range reports {
		if r.Err != nil {
			continue
		}
		i := slices.IndexFunc(all, func(v *view) bool { return v.GetClusterId() == r.Response.GetClusterId() })
		if i < 0 {
			i, all = len(all), append(all, &view{IdentifyResponse: r.Response})
		}
		v := all[i]
		v.nodes = append(v.nodes, r.Response.GetName())
		v.sameToken = v.sameToken || r.Response.GetSameToken()
		if moreRecent(r.Response, v.IdentifyResponse) {
			v.IdentifyResponse = r.Response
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
			return []uint64{r.GetRemovedGeneration(), 4}
		case r.GetMustJoin():
			return []uint64{r.GetGeneration(), 2, r.GetReplicaId()} // 0 if the peer has only heard of the node
		case r.GetKnown():
			return []uint64{r.GetGeneration(), 3}
		case r.GetAwaited():
			return []uint64{0, 1}
		}
		return nil
	}
	return slices.Compare(progress(a), progress(b)) > 0
}

// founded reports whether the cluster has ever had a quorum.
func (v *view) founded() bool { return len(v.GetNodes()) > 0 }

// running reports whether the cluster may be serving clients. The exception is one that is being rebuilt in place:
// with a new token, by its own members, of which too few are left for a quorum.
// Members that are not listed were not asked, so they count as left.
func (v *view) running(listed []string) bool {
	left := 0
	for _, node := range v.GetNodes() {
		if slices.Contains(v.nodes, node.GetName()) || !slices.Contains(listed, node.GetName()) {
			left++
		}
	}
	rebuilt := !v.sameToken && v.knows() && left <= len(v.GetNodes())/2
	return v.founded() && !rebuilt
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
	return "cluster " + api.FormatID(v.GetClusterId()) + " (" + strings.Join(v.nodes, ", ") + ")"
}
