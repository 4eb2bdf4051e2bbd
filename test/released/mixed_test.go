package released

import (
	"fmt"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// Old and new nodes apply the same log to the same state, whichever version leads and whichever
// receives the requests. A change to what apply stores that is not gated by a command format
// fails here.
//
// Promises U1, S4.
func TestMixedVersionsHaveEqualHashes(t *testing.T) {
	testtier.Full(t)
	mixVersions(t, false)
}

// This is TestMixedVersionsHaveEqualHashes with authentication. It runs for every commit.
//
// Promises U1, S4.
func TestUpgradeFromTheLastRelease(t *testing.T) { mixVersions(t, true) }

func mixVersions(t *testing.T, auth bool) {
	t.Parallel()
	old, now := launch.Release(t, launch.LastRelease()), launch.Conclave.Path(t)
	c := startCluster(t, 3, old)
	const first, last = 0, 2
	// A release can be ready before its member table has the node itself.
	testkit.Until(c, launch.Patience, "the member table", func() bool {
		return c.client(last).call("ClusterService/MoveLeader", `"to":%q`, nodeName(last)).text("code") != "not_found"
	})
	const credentials = `"name":"root","password":"secret"`
	if auth {
		c.client(0).ok("AuthService/AddUser", credentials)
		c.client(0).ok("AuthService/EnableAuth", "")
	}
	upgraded := 0 // the nodes below this index run the new binary
	check := func(leader, via int) {
		stage := fmt.Sprintf("%d nodes upgraded, %s leads, requests to %s", upgraded, nodeName(leader), nodeName(via))
		t.Log(stage)
		client := c.client(via)
		if auth {
			client.token = client.ok("AuthService/Login", credentials).text("token")
		}
		client.ok("ClusterService/MoveLeader", `"to":%q`, nodeName(leader))
		w := newWorkload(client)
		w.run(launch.LastRelease())
		if leader == via {
			w.fireSchedule()
		}
		client.compareHashes(stage)
		w.revokeLeases()
		client.compareHashes(stage + ", leases revoked")
	}

	check(last, last)
	for node := range c.nodes {
		c.nodes[node].Kill() // so the new binary replays entries that the old one has applied
		c.start(node, now)
		upgraded++
		check(first, first)
		if node == first && !auth {
			c.client(first).bulkOperations()
		}
		if node != last {
			check(first, last)
			check(last, first)
			check(last, last)
		}
	}
}
