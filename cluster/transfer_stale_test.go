package cluster_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testport"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A node whose member table is behind catches up before it rejects a transfer.
func TestTransferReadsLatestMembers(t *testing.T) {
	testtier.Full(t)
	var frozen atomic.Value // the name of a node
	thawed, thaw := context.WithCancel(t.Context())
	defer thaw()
	r := newRig(t, 3, func(c *cluster.Config) {
		name := c.Name
		updating := func() {
			if frozen.Load() == name {
				<-thawed.Done()
			}
		}
		c.NewMachine = hookShard(api.SystemShard, updating, func(string) {})
	})
	leader := r.leader(r.nodes[0], api.SystemShard)
	behind := r.others(leader)[0]
	frozen.Store(behind.Config.Name)
	defer time.AfterFunc(time.Second, thaw).Stop()
	if _, err := leader.AddMember(within(t), "learner", "http://"+testport.Listen(t).Addr().String(), true); err != nil {
		t.Fatal(err)
	}
	wantRefusal(t, logv1.Reason_REASON_WRONG_STATE, behind.TransferLeader(within(t), 0, "learner"))
	wantRefusal(t, logv1.Reason_REASON_NODE_NOT_FOUND, behind.TransferLeader(within(t), 0, "unknown"))
}
