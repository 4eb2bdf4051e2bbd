package bootstrap

import (
	"crypto/x509"
	"errors"
	"fmt"
	"testing"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// A peer that is itself joining, or is behind, has only heard of the new node. It reports no replica ID.
func TestJoinerNeedsItsReplicaID(t *testing.T) {
	join := func(replicas ...uint64) (datadir.Identity, error) {
		var reports []peers.Report
		for _, replica := range replicas {
			reports = append(reports, peers.Report{Response: &peerv1.IdentifyResponse{
				ClusterId: 1, Known: true, MustJoin: true, Generation: 2, ReplicaId: replica, JoinsAsLearner: replica != 0,
			}})
		}
		return chooseRole(&Options{JoinExisting: true}, datadir.Identity{ClusterID: 1, Name: "n3"}, reports)
	}
	for _, replicas := range [][]uint64{{0, 7}, {7, 0}} {
		if id, err := join(replicas...); err != nil || id.ReplicaID != 7 || !id.Learner {
			t.Errorf("responses with %v: got %+v, %v", replicas, id, err)
		}
	}
	if _, err := join(0); !errors.As(err, new(waitError)) {
		t.Errorf("got %v, want to wait for another response", err)
	}
}

// Empty nodes do not found a cluster beside a running one that they list.
func TestFounderBesideAnotherCluster(t *testing.T) {
	const own, other = 1, 2
	nodes := func(n int) (all []*peerv1.IdentifiedNode) {
		for i := range n {
			all = append(all, &peerv1.IdentifiedNode{Name: fmt.Sprint("n", i+1)})
		}
		return all
	}
	single := &peerv1.IdentifyResponse{ClusterId: other, SameToken: true, Nodes: nodes(1)}
	for name, test := range map[string]struct {
		responses []*peerv1.IdentifyResponse
		founds    bool
	}{
		"one node grows to three":       {responses: []*peerv1.IdentifyResponse{single}},
		"with another token":            {responses: []*peerv1.IdentifyResponse{{ClusterId: other, Nodes: nodes(1)}}},
		"one of three members responds": {responses: []*peerv1.IdentifyResponse{{ClusterId: other, SameToken: true, Nodes: nodes(3)}}},
		"a founder has missed it":       {responses: []*peerv1.IdentifyResponse{single, {ClusterId: own, Awaited: true}}},
		"its own cluster is running":    {[]*peerv1.IdentifyResponse{single, {ClusterId: own, Awaited: true, Nodes: nodes(2)}}, true},
		"a founder has other flags":     {[]*peerv1.IdentifyResponse{{ClusterId: other, SameToken: true, Awaited: true}}, true},
		"rebuild with a new token":      {[]*peerv1.IdentifyResponse{{ClusterId: other, Name: "n1", Known: true, Nodes: nodes(3)}}, true},
		"three of five are listed":      {responses: []*peerv1.IdentifyResponse{{ClusterId: other, Name: "n1", Known: true, Nodes: nodes(5)}}},
	} {
		var reports []peers.Report
		for _, response := range test.responses {
			reports = append(reports, peers.Report{Response: response})
		}
		if _, err := chooseRole(&Options{}, datadir.Identity{ClusterID: own, Name: "n3", Members: []string{"n1", "n2", "n3"}}, reports); (err == nil) != test.founds {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A listed node that is there, but does not name its cluster, is not absent.
func TestFounderWaitsForAnUndisclosedPeer(t *testing.T) {
	for cause, waits := range map[error]bool{peers.ErrResuming: true, x509.UnknownAuthorityError{}: true, errors.New("connection refused"): false} {
		reports := []peers.Report{{Err: connect.NewError(connect.CodeUnavailable, cause)}}
		if _, err := chooseRole(&Options{}, datadir.Identity{Name: "n3", Members: []string{"n1", "n2", "n3"}}, reports); errors.As(err, new(waitError)) != waits {
			t.Errorf("%v: %v", cause, err)
		}
	}
}
