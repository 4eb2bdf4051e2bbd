package bootstrap

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
)

// This file decides what a node with an empty data directory becomes, from its configuration and
// the reports of its peers. The cluster token only matters here.

// waitError means that the node cannot decide yet, and asks its peers again.
type waitError struct{ error }

// migrateEtcd is the advice for a node whose peers are etcds.
const migrateEtcd = "Conclave and etcd cannot be members of one cluster; to migrate, stop every etcd member and start Conclave " +
	"on its data directory, or copy the keys into a new cluster with `conclave import etcd`"

// chooseRole returns the identity of a node with an empty data directory. id is the one that it has as a
// founder of a new cluster.
func chooseRole(opts *Options, id datadir.Identity, reports []peers.Report) (datadir.Identity, error) {
	if opts.JoinExisting {
		return joinerRole(opts, id, reports)
	}
	return founderRole(opts, id, reports)
}

// joinerRole finds the cluster that expects this node. A peer of another cluster is ignored.
func joinerRole(opts *Options, id datadir.Identity, reports []peers.Report) (datadir.Identity, error) {
	clusters := views(reports)
	if len(clusters) == 0 {
		if urls := etcdURLs(reports); urls != "" {
			return id, fmt.Errorf("the existing cluster is an etcd cluster (%s): %s", urls, migrateEtcd)
		}
		if len(reports) == 0 {
			return id, errors.New("--initial-cluster-state is existing, but --initial-cluster lists no other node: " +
				"add the members that `conclave member list` shows")
		}
		return id, waitError{fmt.Errorf("waiting for a member of the existing cluster to respond: %s", failures(reports))}
	}
	order := func(a, b *view) int {
		return cmp.Or(trueFirst(a.knows(), b.knows()), len(b.nodes)-len(a.nodes), trueFirst(a.expects(), b.expects()))
	}
	slices.SortStableFunc(clusters, order)
	v := clusters[0]
	switch {
	case !v.knows():
		return id, fmt.Errorf("%s does not expect node %q; run `conclave member add %s --peer-urls %s` on a member, "+
			"or `conclave member replace NAME` to replace a failed member", v.label(), id.Name, id.Name, opts.AdvertisePeerURL)
	case !v.expects():
	case len(clusters) > 1 && order(v, clusters[1]) == 0:
		return id, fmt.Errorf("both %s and %s expect node %q: list the members of only one in --initial-cluster",
			v.label(), clusters[1].label(), id.Name)
	case !meant(opts, id, v):
		return id, fmt.Errorf("%s expects node %q at %s, not at %s: correct --initial-advertise-peer-urls, "+
			"or pass the cluster's --initial-cluster-token to join from the new address",
			v.label(), id.Name, v.expectedURL(id.Name), opts.AdvertisePeerURL)
	}
	return enterCluster(opts, id, v)
}

// meant reports whether a cluster that knows this node's name means this node, and not a node with
// the same name in an unrelated cluster.
func meant(opts *Options, id datadir.Identity, v *view) bool {
	return v.GetClusterId() == id.ClusterID || v.sameToken || v.expectedURL(id.Name) == opts.AdvertisePeerURL
}

// enterCluster returns this node's identity in a cluster that is known to be the right one.
func enterCluster(opts *Options, id datadir.Identity, v *view) (datadir.Identity, error) {
	switch {
	case v.GetMustJoin() && v.GetReplicaId() == 0:
		return id, waitError{fmt.Errorf("waiting for a member of %s that has the record of node %q", v.label(), id.Name)}
	case v.GetMustJoin():
		id.Join, id.Learner, id.Placed = true, v.GetJoinsAsLearner(), v.GetPlaced()
		id.Generation, id.ReplicaID = v.GetGeneration(), v.GetReplicaId()
		if v.GetClusterId() != id.ClusterID { // it began with other members
			id.Members = v.GetFounders()
		}
	case v.GetKnown():
		return id, datadir.Lost(id.Name, "this node is already a member of the cluster, but its data directory "+string(opts.Dir)+" is empty")
	case v.GetRemoved():
		return id, &api.RemovedError{Name: id.Name}
	case !opts.JoinExisting && !slices.Equal(id.DataShards, v.GetDataShards()):
		return id, fmt.Errorf("%s has %d data shards, not %d: start this node with --data-shards %d",
			v.label(), len(v.GetDataShards()), len(id.DataShards), len(v.GetDataShards()))
	default:
		id.Members = v.GetFounders()
		id.ReplicaID = uint64(slices.Index(id.Members, id.Name) + 1)
	}
	id.ClusterID, id.DataShards = v.GetClusterId(), v.GetDataShards()
	return id, nil
}

// founderRole checks that this node may found the cluster of its configuration. It may not while a listed
// peer belongs to another running cluster, because clients could then hold the same lock in both.
func founderRole(opts *Options, id datadir.Identity, reports []peers.Report) (datadir.Identity, error) {
	clusters := views(reports)
	own := func(v *view) bool { return v.GetClusterId() == id.ClusterID }
	rival := slices.ContainsFunc(clusters, func(v *view) bool { return !own(v) && v.running(id.Members) })
	undisclosed := slices.DeleteFunc(slices.Clone(reports), func(r peers.Report) bool { return !r.Undisclosed() })
	if i := slices.IndexFunc(clusters, own); i >= 0 && (!rival && len(undisclosed) == 0 || clusters[i].founded()) {
		return enterCluster(opts, id, clusters[i])
	}
	clusters = slices.DeleteFunc(clusters, own)
	for _, v := range clusters {
		switch {
		case v.GetMustJoin() && meant(opts, id, v):
			return id, fmt.Errorf("%s is running and expects node %q to join it: start this node with --initial-cluster-state existing",
				v.label(), id.Name)
		case v.GetKnown() && v.sameToken: // it was restored or has grown, so its ID does not follow from the flags
			return enterCluster(opts, id, v)
		}
	}
	if !rival && len(undisclosed) > 0 {
		return id, waitError{fmt.Errorf("waiting, because a node in --initial-cluster may belong to a running cluster: %s", failures(undisclosed))}
	}
	foreign := 0
	for _, r := range reports {
		if r.Err == nil || r.Etcd {
			foreign++
		}
	}
	if !rival && len(id.Members)-foreign > len(id.Members)/2 {
		return id, nil
	}
	for _, v := range clusters {
		switch {
		case v.GetAwaited():
			return id, otherFlags(id, v)
		case v.sameToken && v.GetRemoved():
			return id, &api.RemovedError{Name: id.Name}
		case v.sameToken:
			return id, fmt.Errorf("--initial-cluster lists nodes of another cluster, %s, in which node %q is not a member: "+
				"to join it, run `conclave member add %s --peer-urls %s` there and start this node with --initial-cluster-state existing; "+
				"to found a new cluster, start all its nodes with empty data directories and a new --initial-cluster-token",
				v.label(), id.Name, id.Name, opts.AdvertisePeerURL)
		}
	}
	// The cluster may be rebuilt in place, one node at a time.
	if len(clusters) == 0 {
		return id, waitError{fmt.Errorf("waiting for the other founding members, but etcd is running at %s: %s", etcdURLs(reports), migrateEtcd)}
	}
	return id, waitError{fmt.Errorf("waiting for the other founding members, which are still running as another cluster, %s, with another token: "+
		"to found a new cluster, restart them with empty data directories and this node's --initial-cluster-token; "+
		"to join theirs, run `conclave member replace %s` (or `conclave member add`) there and start this node with --initial-cluster-state existing",
		clusters[0].label(), id.Name)}
}

// otherFlags returns the error of a founder whose flags differ from those of the other founders.
func otherFlags(id datadir.Identity, v *view) error {
	if slices.Equal(id.Members, v.GetFounders()) {
		return fmt.Errorf("the other founding members are in another cluster, %s, because their --initial-cluster-token differs: "+
			"start this node with the same token", v.label())
	}
	return fmt.Errorf("the other founding members are in another cluster, %s, because their --initial-cluster lists %s, not %s: "+
		"start this node with the same list", v.label(), strings.Join(v.GetFounders(), ", "), strings.Join(id.Members, ", "))
}

// etcdURLs lists the URLs of the peers that are etcds.
func etcdURLs(reports []peers.Report) string {
	var urls []string
	for _, r := range reports {
		if r.Etcd {
			urls = append(urls, r.Peer.URL)
		}
	}
	return strings.Join(urls, ", ")
}

// failures lists why each peer did not respond.
func failures(reports []peers.Report) string {
	var reasons []string
	for _, r := range reports {
		reasons = append(reasons, r.Peer.Name+": "+strings.ReplaceAll(r.Err.Error(), "\n", "; "))
	}
	text := strings.Join(reasons, "; ")
	if strings.Contains(text, "certificate") {
		text += "; check the peer certificates, or with --peer-auto-tls pass the cluster's --initial-cluster-token"
	}
	return text
}

// trueFirst orders true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
