package rpc_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/rpc"
)

func TestPlacementService(t *testing.T) {
	s := newSite(t)
	for _, c := range [][2]string{
		{"SetPlacement", `{"replicas":4}`},
		{"SetPlacement", `{"replicas":3,"repair_after":"4s"}`},
		{"SetPlacement", `{"replicas":3,"repair_after":"86401s"}`},
		{"DrainMember", `{}`},
		{"AddShards", `{}`},
		{"AddShards", `{"count":65}`},
		{"MoveShard", `{"shard_id":2,"from":"a"}`},
		{"MoveShard", `{"shard_id":1,"from":"a","to":"b"}`},
		{"DropShard", `{"shard_id":1,"lost":true}`},
	} {
		s.refused("PlacementService/"+c[0], c[1], "invalid_argument", "INVALID_ARGUMENT")
	}
	s.refused("PlacementService/AddShards", `{"count":1}`, "failed_precondition", "WRONG_STATE")

	s.ok("PlacementService/SetPlacement", `{"replicas":3,"repair_after":"5s","balance":false}`)
	added := s.ok("PlacementService/AddShards", `{"count":1}`)["shardIds"].([]any)
	got := s.ok("PlacementService/GetPlacement", `{}`)
	if got["replicas"] != 3.0 || got["repairAfter"] != "5s" || got["balance"] != nil || len(got["shards"].([]any)) != 3 {
		t.Errorf("placement: %v", got)
	}
	if _, body := s.post("ClusterService/ListMembers", `{}`); !strings.Contains(body, `"replicas":3`) {
		t.Errorf("members: %s", body)
	}
	s.want("PlacementService/DropShard", `{"shard_id":`+added[0].(string)+`}`, `{}`)
}

// placedAs is a node that reports placement, with some state of data shard 2.
type placedAs struct {
	rpc.Cluster
	shard api.ShardStatus
	// voter is the node that the table names as the shard's voter.
	voter string
}

func (p placedAs) Status() cluster.Status {
	return cluster.Status{Name: "a", Placed: true, Shards: []api.ShardStatus{{Shard: api.SystemShard, Leader: "a"}, p.shard}}
}

func (p placedAs) Placement() api.Placement {
	return api.Placement{Replicas: 3, Shards: []api.PlacedShard{{ID: 2, Replicas: []api.PlacedReplica{{Node: p.voter, Role: "voting"}}}}}
}

func TestReadinessWithPlacement(t *testing.T) {
	node := newSite(t).node
	for name, c := range map[string]struct {
		leader, voter  string
		remote, behind bool
		// problem is that of /readyz?shards.
		problem string
	}{
		"local":             {leader: "b", voter: "a"},
		"local, no leader":  {voter: "a", behind: true, problem: "shard 2 has no leader"},
		"local, unreadable": {leader: "b", voter: "a", behind: true, problem: "a read failed"},
		"catching up":       {leader: "b", voter: "a", remote: true, problem: "has not caught up"},
		"remote, no leader": {voter: "b", remote: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := serveConfig(t, node, rpc.Config{
				Cluster: placedAs{newGuard(t, node), api.ShardStatus{Shard: 2, Leader: c.leader, Remote: c.remote}, c.voter},
				Probes: rpc.Probes{
					ReadSystem: func(context.Context) error { return nil },
					Read: func(_ context.Context, how api.ReadOptions) error {
						if c.behind && !how.Serializable {
							return errors.New("timed out")
						}
						return nil
					},
				},
			})
			if res, body := s.get(t, "/readyz"); res.StatusCode != http.StatusOK {
				t.Errorf("/readyz: %s", body)
			}
			if res, body := s.get(t, "/readyz?shards"); (res.StatusCode == http.StatusOK) != (c.problem == "") || !strings.Contains(body, c.problem) {
				t.Errorf("/readyz?shards: %d %s", res.StatusCode, body)
			}
			_, status := s.post("ClusterService/GetStatus", `{}`)
			if strings.Contains(status, "shard 2 has no leader") != (c.leader == "") || strings.Contains(status, `"remote":true`) != c.remote {
				t.Errorf("status: %s", status)
			}
		})
	}
}
