//go:build linux

package memory

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
)

const loadLimit = 256 << 20

// load is what many clients do at once, at the leader or at every node.
type load struct {
	name       string
	everywhere bool
	clients    int
	client     client
	// put is the size of a value that is written to the key "hot" once the clients have had time to connect.
	put int
}

func loads(lease, oldest int64) []load {
	const small, large = `{"span":{"key":"/small/","prefix":true}}`, `{"span":{"key":"/large/","prefix":true}}`
	hot := piped(true, 1, "WatchService/Watch", `{"span":{"key":"hot"}}`)
	resume := fmt.Sprintf(`{"span":{"key":"/large/","prefix":true},"startRevision":%d}`, oldest)
	value, text := []byte(noise(1<<20)), fmt.Sprintf(`{"key":"upload","value":{"text":%q}}`, noise(256<<10))
	keys := &pb.RangeRequest{Key: []byte("/large/"), RangeEnd: []byte("/large0")}
	return []load{
		{"idle clients", false, 20_000, piped(true, 1, "LeaseService/WatchLease", fmt.Sprintf(`{"leaseId":%d}`, lease)), 0},
		{"watchers of a large put", true, 10_000, hot, 500_000},
		{"slow watchers resume", false, 3000, piped(false, 1, "WatchService/Watch", resume), 0},
		{"views of small keys", false, 2000, piped(true, 1, "KVService/Range", small), 0},
		{"watchers of a large service", false, 4000, piped(true, 1, "RegistryService/WatchInstances", `{"service":"web"}`), 0},
		{"unread responses", false, 10, piped(false, 4000, "KVService/Range", `{"span":{"key":"/large/1","prefix":true}}`), 0},
		{"unread values", false, 500, piped(false, 100, "KVService/Get", `{"key":"/large/1"}`), 0},
		{"large transactions", true, 200, piped(false, 1, "KVService/Txn", `{"success":[{"put":{"key":"k"}},{"range":`+large+`}]}`), 0},
		{"lists of jobs", false, 1000, requested(false, "POST /conclave.v1.QueueService/PeekJobs", `{"queue":"large","state":"JOB_STATE_READY"}`), 0},
		{"claims of large jobs", false, 500, piped(false, 1, "QueueService/ClaimJobs", fmt.Sprintf(`{"queue":"large","leaseId":%d,"max":8,"claimFor":"0.2s","wait":"3s"}`, lease)), 0},
		{"large puts", false, 1000, piped(true, 1, "KVService/Put", text), 0},
		{"HTTP2 streams", false, 10, overHTTP2(1000, "WatchService/Watch", resume), 0},
		{"backups", false, 10, overHTTP2(30, "ClusterService/Backup", `{}`), 0},
		{"etcd ranges", false, 100, overGRPC(10, func(ctx context.Context, conn *grpc.ClientConn) { _, _ = pb.NewKVClient(conn).Range(ctx, keys) }), 0},
		{"etcd puts", false, 10, overGRPC(50, func(ctx context.Context, conn *grpc.ClientConn) {
			_, _ = pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("upload"), Value: value, PrevKv: true})
		}), 0},
		{"etcd watchers that do not read", false, 200, overGRPC(10, func(ctx context.Context, conn *grpc.ClientConn) {
			if stream, err := pb.NewWatchClient(conn).Watch(ctx); err == nil {
				create := &pb.WatchCreateRequest{Key: []byte("hot"), PrevKv: true}
				_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
			}
		}), 500_000},
		{"etcd gateway", false, 1000, requested(false, "POST /v3/kv/range", `{"key":"L2xhcmdlLw==","range_end":"L2xhcmdlMA=="}`), 0},
		{"etcd v2 listings", false, 1000, requested(false, "GET /v2/keys/large?recursive=true", ""), 0},
	}
}

// Three nodes survive loads that would each take many times their memory limit, and a bystander keeps its lock.
// After each load, the budget for clients is free again.
func TestClientsStayWithinTheLimit(t *testing.T) {
	testtier.Full(t)
	ctx := testkit.Within(t, 15*time.Minute)
	c := limitedCluster(ctx, t, 3)
	bystander := testkit.Value(c.Dial(ctx))(t)
	defer bystander.Close()
	session := testkit.Value(bystander.NewSession(ctx, conclave.WithTTL(10*time.Second)))(t)
	hold := testkit.Value(session.Mutex("bystander").Lock(ctx))(t)
	lease, oldest := fill(ctx, t, c, bystander)
	for _, l := range loads(lease, oldest) {
		t.Run(l.name, func(t *testing.T) {
			nodes := []*rig.Node{testkit.Value(c.Leader(ctx))(t)}
			if l.everywhere {
				nodes = c.Nodes()
			}
			stop := swarm(ctx, nodes, l.clients, l.client)
			defer stop()
			var most peaks
			most.observe(t, c, nodes[0], time.Second+time.Duration(l.clients)*time.Millisecond*3/4)
			if l.put > 0 {
				testkit.Eventually(t, time.Minute, func(ctx context.Context) error {
					_, err := bystander.Put(ctx, "hot", noise(l.put))
					return err
				})
			}
			most.observe(t, c, nodes[0], 2*time.Second)
			stop()
			t.Logf("the peak was %d MiB, and %d MiB of the budget for clients", most.process, most.budget)
			if most.budget < 10 {
				t.Error("the load has not reached the node")
			}
			testkit.Must(t, context.Cause(hold.Context()))
			for _, n := range c.Nodes() {
				testkit.Until(t, time.Minute, "the budget to be free", func() bool { return clientBytes(n, "messages") == 0 && clientBytes(n, "") < 1<<20 })
			}
		})
	}
	testkit.Must(t, hold.Unlock(ctx))
}

// limitedCluster starts nodes that the kernel ends if they pass loadLimit.
func limitedCluster(ctx context.Context, t *testing.T, nodes int, env ...string) *rig.Cluster {
	if err := rig.Capable(rig.Networks, rig.Limits); err != nil {
		t.Skip(err)
	}
	c := testkit.Value(rig.Start(ctx, rig.Config{
		Binary: launch.Conclave.Path(t), Dir: t.TempDir(), Nodes: nodes, Flags: []string{"--memory-limit", flag(loadLimit)}, Env: env,
	}))(t)
	t.Cleanup(func() { testkit.Must(t, c.Close()) })
	for _, n := range c.Nodes() {
		testkit.Must(t, n.LimitMemory(loadLimit))
	}
	return c
}

// fill stores what the loads read. It returns a long lease, and the revision of the first large value.
func fill(ctx context.Context, t *testing.T, c *rig.Cluster, writer *conclave.Client) (lease, oldest int64) {
	post := func(procedure, request string) (string, error) {
		res, err := http.Post(c.Endpoints()[0]+"/conclave.v1."+procedure, "application/json", strings.NewReader(request))
		if err != nil {
			return "", err
		}
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		if err == nil && res.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s: %s", procedure, body)
		}
		return string(body), err
	}
	granted := testkit.Value(post("LeaseService/GrantLease", `{"ttl":"3600s"}`))(t)
	lease = testkit.Value(strconv.ParseInt(regexp.MustCompile(`"leaseId":"(\d+)"`).FindStringSubmatch(granted)[1], 10, 64))(t)
	oldest = int64(testkit.Value(writer.Put(ctx, "hot", noise(500_000)))(t))
	for i := range 30 {
		testkit.Value(writer.Put(ctx, fmt.Sprint("/large/", i), noise(200_000)))(t)
		testkit.Value(post("QueueService/Enqueue", fmt.Sprintf(`{"queue":"large","body":{"text":%q}}`, noise(1_000_000))))(t)
	}
	var writes errgroup.Group
	writes.SetLimit(100)
	for i := range 5000 {
		writes.Go(func() error {
			_, err := writer.Put(ctx, fmt.Sprint("/small/", i), noise(40))
			if err == nil && i < 2500 {
				_, err = post("RegistryService/RegisterInstance", fmt.Sprintf(`{"instance":{"service":"web","id":"%d","address":"10.0.0.1:80","leaseId":%d}}`, i, lease))
			}
			return err
		})
	}
	testkit.Must(t, writes.Wait())
	http.DefaultClient.CloseIdleConnections()
	return lease, oldest
}

func noise(size int) string {
	data := make([]byte, size/2)
	_, _ = rand.Read(data) // it never fails
	return hex.EncodeToString(data)
}

// peaks are the most MiB that any node has had, and that one has counted for its clients.
type peaks struct{ process, budget int }

// observe samples the nodes for a while. It fails if one ends.
func (p *peaks) observe(t *testing.T, c *rig.Cluster, counting *rig.Node, while time.Duration) {
	for ctx := testkit.Within(t, while); pause.For(ctx, 50*time.Millisecond); {
		p.budget = max(p.budget, int(clientBytes(counting, ""))>>20)
		for _, n := range c.Nodes() {
			if n.PID() == 0 {
				t.Fatalf("%s has ended after a peak of %d MiB: %q", n.Name(), p.process, n.LastLog(5))
			}
			p.process = max(p.process, anonymousMiB(n))
		}
	}
}

// clientBytes returns the use of a node's budget for clients, of one kind or of all. It is -1 if that is not known.
func clientBytes(n *rig.Node, kind string) float64 {
	return metric(n, `conclave_memory_clients_bytes\{kind="`+kind+`\w*"\}`)
}

// metric returns the sum of the series that match a pattern, or -1 if there are none.
func metric(n *rig.Node, series string) (sum float64) {
	res, err := (&http.Client{Timeout: 10 * time.Second}).Get(n.ClientURL() + "/metrics")
	if err != nil {
		return -1
	}
	defer res.Body.Close()
	page, _ := io.ReadAll(res.Body) // a part of it has fewer series
	found := regexp.MustCompile(`(?m)^`+series+` (\S+)$`).FindAllSubmatch(page, -1)
	for _, m := range found {
		value, _ := strconv.ParseFloat(string(m[1]), 64)
		sum += value
	}
	if found == nil {
		return -1
	}
	return sum
}
