package monitoring

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/conclavehq/conclave/test/rig/profile"
)

// mixinMetrics are those that the alerts and the dashboard of etcd's monitoring mixin query.
var mixinMetrics = strings.Fields(`
	etcd_server_has_leader etcd_server_leader_changes_seen_total etcd_server_proposals_failed_total
	etcd_server_quota_backend_bytes etcd_mvcc_db_total_size_in_bytes etcd_mvcc_db_total_size_in_use_in_bytes
	etcd_disk_wal_fsync_duration_seconds_bucket etcd_disk_backend_commit_duration_seconds_bucket
	etcd_network_peer_round_trip_time_seconds_bucket etcd_network_peer_sent_failures_total
	etcd_network_peer_sent_bytes_total etcd_network_peer_received_bytes_total
	etcd_network_client_grpc_sent_bytes_total etcd_network_client_grpc_received_bytes_total
	grpc_server_started_total grpc_server_handled_total grpc_server_handling_seconds_bucket
	process_resident_memory_bytes`)

func etcdClient(t *testing.T, c *profile.Cluster, n *profile.Node, port profile.Port) *clientv3.Client {
	t.Helper()
	user, err := c.User(t.Context(), profile.ReadKeys, profile.WriteKeys)
	if err != nil {
		t.Fatal(err)
	}
	config, err := c.UserTLS(user)
	if err != nil {
		t.Fatal(err)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{n.URL(port)}, TLS: config, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// memberID returns a node's ID as the metrics' labels have it.
func memberID(t *testing.T, c *profile.Cluster, n *profile.Node) string {
	t.Helper()
	status, err := etcdClient(t, c, n, profile.EtcdPort).Status(t.Context(), n.URL(profile.EtcdPort))
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf(`"%x"`, status.Header.MemberId)
}

func TestCallsAreCountedOnBothPorts(t *testing.T) {
	const puts, size = 10, 10_000
	c := profile.ForTest(t, profile.Config{})
	n, other := c.Nodes[0], c.Nodes[1]
	for round, port := range profile.Ports() {
		client, before := etcdClient(t, c, n, port), scrape(t, c, n)
		for i := range puts {
			if _, err := client.Put(t.Context(), fmt.Sprint("k", i), strings.Repeat("v", size)); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := client.Get(t.Context(), "k", clientv3.WithPrefix()); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Get(t.Context(), "k", clientv3.WithRev(1<<40)); err == nil {
			t.Fatal("read a future revision")
		}
		if _, err := client.Txn(t.Context()).Then(clientv3.OpDelete("k0"), clientv3.OpGet("k1")).Commit(); err != nil {
			t.Fatal(err)
		}
		<-client.Watch(t.Context(), "k", clientv3.WithCreatedNotify())

		after := await(t, c, n, float64(round+1), "etcd_mvcc_delete_total")
		grew := func(least, most float64, metric string, labels ...string) {
			t.Helper()
			if got := after.value(metric, labels...) - before.value(metric, labels...); got < least || got > most {
				t.Errorf("%s port: %s%v grew by %v, want %v to %v", port, metric, labels, got, least, most)
			}
		}
		grew(puts, puts, "grpc_server_started_total", `grpc_method="Put"`, `grpc_service="etcdserverpb.KV"`, `grpc_type="unary"`)
		grew(puts, puts, "grpc_server_handled_total", `grpc_method="Put"`, `grpc_code="OK"`)
		grew(puts, puts, "grpc_server_handling_seconds_count", `grpc_method="Put"`)
		grew(1, 1, "grpc_server_handled_total", `grpc_method="Range"`, `grpc_code="OutOfRange"`)
		grew(1, 1, "grpc_server_started_total", `grpc_method="Watch"`, `grpc_type="bidi_stream"`)
		grew(0, 0, "grpc_server_handled_total", `grpc_method="Watch"`)
		grew(puts*size, 1.2*puts*size, "etcd_network_client_grpc_received_bytes_total")
		grew(puts*size, 1.2*puts*size, "etcd_network_client_grpc_sent_bytes_total")
		grew(puts, puts, "etcd_mvcc_put_total")
		grew(2, 2, "etcd_mvcc_range_total")
		grew(1, 1, "etcd_mvcc_txn_total")
		grew(0, 0, "etcd_server_proposals_failed_total")
	}
	await(t, c, other, 2*puts, "etcd_mvcc_put_total")
	last := scrape(t, c, n)
	for _, metric := range mixinMetrics {
		if _, series := last.sum(metric); series == 0 {
			t.Errorf("there is no %s", metric)
		}
	}
}

func TestPeersAndLeaderChanges(t *testing.T) {
	c := profile.ForTest(t, profile.Config{})
	leader, follower := c.Nodes[0], c.Nodes[1]
	move := func(to *profile.Node) {
		if err := c.Root.MoveLeader(t.Context(), to.Name, 0); err != nil {
			t.Fatal(err)
		}
	}
	move(leader)
	const changes = "etcd_server_leader_changes_seen_total"
	before := await(t, c, leader, 1, "etcd_server_is_leader").value(changes)
	for _, to := range slices.Concat(c.Nodes[1:], c.Nodes[:1]) {
		move(to)
		await(t, c, to, 1, "etcd_server_is_leader")
	}
	await(t, c, leader, before+profile.Nodes, changes)

	leaderID, followerID := memberID(t, c, leader), memberID(t, c, follower)
	await(t, c, leader, 1, "etcd_server_id", "server_id="+leaderID)
	client := etcdClient(t, c, leader, profile.EtcdPort)
	if _, err := client.Put(t.Context(), "k", strings.Repeat("v", 1e6)); err != nil {
		t.Fatal(err)
	}
	await(t, c, leader, 1e6, "etcd_network_peer_sent_bytes_total", "To="+followerID)
	await(t, c, follower, 1e6, "etcd_network_peer_received_bytes_total", "From="+leaderID)
	healthy := await(t, c, leader, 1, "etcd_network_peer_round_trip_time_seconds_count", "To="+followerID)

	for _, n := range c.Nodes[1:] {
		n.Kill()
	}
	const failures = "etcd_network_peer_sent_failures_total"
	await(t, c, leader, healthy.value(failures, "To="+followerID)+1, failures, "To="+followerID)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { _, _ = client.Put(ctx, "k", "without a quorum") }()
	await(t, c, leader, 1, "etcd_server_proposals_pending")
	cancel()
	await(t, c, leader, healthy.value("etcd_server_proposals_failed_total")+1, "etcd_server_proposals_failed_total")
}
