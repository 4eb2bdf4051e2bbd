package registration

import (
	"context"
	"slices"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Identify implements PeerService.Identify. A node of another cluster only gets this node's name
// and cluster ID.
func (r *Registrar) Identify(ctx context.Context, req *peerv1.IdentifyRequest) *peerv1.IdentifyResponse {
	response := &peerv1.IdentifyResponse{
		ClusterId: r.id.ClusterID, FormerClusterId: r.id.Former, Name: r.id.Name,
		SameToken: req.GetTokenId() == datadir.TokenID(r.id.Token),
	}
	if req.GetClusterId() != r.id.ClusterID && !response.GetSameToken() {
		return response
	}
	response.Self = &peerv1.IdentifiedNode{Name: r.id.Name, Generation: r.id.Generation, Incarnation: r.id.Incarnation}
	response.Format, response.DataShards, response.Founders = entry.Format, r.id.DataShards, r.id.Members
	node := r.catalog.Node(req.GetName())
	if node == nil {
		node = r.nameNewcomer(ctx, req)
	}
	for _, node := range r.catalog.Nodes() {
		response.Nodes = append(response.Nodes, &peerv1.IdentifiedNode{
			Name: node.GetName(), Generation: node.GetGeneration(), Incarnation: node.GetIncarnation(), PeerUrl: node.GetPeerUrl(),
		})
	}
	if node == nil {
		if former := r.catalog.Removed(req.GetName()); former != nil {
			response.Removed, response.RemovedGeneration = true, former.GetGeneration()
		} else if slices.Contains(r.id.Members, req.GetName()) {
			response.Awaited, response.FounderUrl = true, r.catalog.Founder(req.GetName()).GetPeerUrl()
		}
		return response
	}
	response.Known, response.Placed = true, r.catalog.Placed() // after the record, so at least as new
	response.Incarnation = node.GetIncarnation()
	response.Generation = node.GetGeneration()
	response.ReplicaId = node.GetReplicaId()
	response.MustJoin = node.GetIncarnation() == 0
	response.JoinsAsLearner = node.GetJoinsAsLearner()
	return response
}

// nameNewcomer gives the name in a request to the node that was added without one at its
// URL, and returns that node, nil if there is none. If several nodes try to, one succeeds.
func (r *Registrar) nameNewcomer(ctx context.Context, req *peerv1.IdentifyRequest) *logv1.Node {
	placeholder := r.catalog.UnnamedAt(req.GetPeerUrl())
	if placeholder == "" || req.GetName() == "" || catalog.Unnamed(req.GetName()) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, peers.IdentifyTimeout)
	defer cancel()
	result, _ := r.router.ProposeSystem(ctx, &logv1.Command{Body: &logv1.Command_UpdateNode{
		UpdateNode: &logv1.UpdateNode{Name: placeholder, NewName: req.GetName()},
	}})
	if r.catalog.LoadAt(ctx, result.GetIndex()) != nil {
		return nil
	}
	return r.catalog.Node(req.GetName())
}
