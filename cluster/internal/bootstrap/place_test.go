package bootstrap

import (
	"errors"
	"testing"

	"github.com/conclavehq/conclave/cluster/internal/datadir"
	"github.com/conclavehq/conclave/cluster/internal/peers"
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
		return place(&Options{JoinExisting: true}, datadir.Identity{ClusterID: 1, Name: "n3"}, reports)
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
