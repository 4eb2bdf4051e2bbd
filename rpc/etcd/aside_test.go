package etcd_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"go.uber.org/zap"
	"google.golang.org/grpc/connectivity"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/rpc/etcd"
	gates "github.com/conclavehq/conclave/rpc/internal/serving"
)

// unwell is a cluster whose replicas a test can make stale. They then commit nothing, like those of a partitioned node.
type unwell struct {
	etcd.Cluster
	*testkit.Fitness
}

func (u unwell) Stale(shard uint64) bool { return u.Fitness.Stale(shard) }

func (u unwell) Propose(ctx context.Context, shard uint64, cmd *logv1.Command) (*logv1.Result, error) {
	if u.Stale(shard) {
		return nil, api.ErrUnavailable
	}
	return u.Cluster.Propose(ctx, shard, cmd)
}

// unwellTwin returns a second server for the node of a site.
func unwellTwin(s *site) (*site, *testkit.Fitness) {
	twin, fitness := &site{Cluster: s.Cluster, t: s.t}, new(testkit.Fitness)
	twin.serveConfig(etcd.Config{Cluster: unwell{s.Cluster, fitness}, Condition: fitness.Condition})
	s.t.Cleanup(twin.ends[0])
	return twin, fitness
}

func (s *site) awaitHealth(want string) {
	s.t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	testkit.Eventually(s.t, patience, func(context.Context) error {
		res, err := client.Get(s.plain + "/health")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if body, _ := io.ReadAll(res.Body); !strings.Contains(string(body), want) {
			return fmt.Errorf("/health: %s", body)
		}
		return nil
	})
}

func TestClientLeavesNodeThatIsAside(t *testing.T) {
	t.Parallel()
	for _, port := range []string{"native", "connect"} {
		well := newSite(t)
		s, fitness := unwellTwin(well)
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{s.ports()[port].Target()}, Logger: zap.NewNop()})
		testkit.Must(t, err)
		defer client.Close()
		events := client.Watch(clientv3.WithRequireLeader(within(t)), "watched", clientv3.WithCreatedNotify())
		<-events
		client.SetEndpoints(s.ports()[port].Target(), well.ports()[port].Target())

		// No put fails or is applied twice, also while the node steps aside.
		writing, stop := context.WithCancel(t.Context())
		var writers sync.WaitGroup
		for i := range 4 {
			writers.Go(func() {
				ctx := within(t)
				for n, after := int64(0), 0; after < 20; n++ {
					res, err := client.Put(ctx, fmt.Sprint(i), "v", clientv3.WithPrevKV())
					if err != nil || n > 0 && res.PrevKv.Version != n {
						t.Errorf("%s: put %d: %v, %v", port, n, res, err)
						return
					}
					if writing.Err() != nil {
						after++
					}
				}
			})
		}
		fitness.Set(condition.Stale)
		s.awaitHealth(`{"health":"false","reason":"this node has stepped aside (stale)"}`)
		stop()
		writers.Wait()
		well.put("watched", "1")
		if got := <-events; len(got.Events) != 1 {
			t.Errorf("%s: the watch did not move: %v", port, got.Err())
		}
	}
}

// A client would resume an idle watch from a revision that may be compacted.
func TestSlowNodeKeepsWatches(t *testing.T) {
	t.Parallel()
	well := newSite(t)
	s, fitness := unwellTwin(well)
	stream := testkit.Value(pb.NewWatchClient(s.ports()["native"]).Watch(within(t)))(t)
	create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("watched")}}
	testkit.Must(t, stream.Send(&pb.WatchRequest{RequestUnion: create}))
	testkit.Value(stream.Recv())(t)
	turn := gates.NewGate(t.Context(), fitness.Condition).Turn()
	fitness.Set(condition.SlowDisk)
	<-turn.Done()
	well.put("watched", "1")
	if res, err := stream.Recv(); len(res.GetEvents()) != 1 {
		t.Errorf("the watch got %v, %v", res, err)
	}
}

// Other clients than etcd's own for Go leave a node only if their connection ends, and the next one fails.
func TestGRPCConnectionsFailWhileAside(t *testing.T) {
	t.Parallel()
	s, fitness := unwellTwin(newSite(t))
	put := func(ctx context.Context) error {
		return second(pb.NewKVClient(s.native).Put(ctx, &pb.PutRequest{Key: []byte("k")}))
	}
	for range 2 {
		testkit.Eventually(t, patience, put)
		fitness.Set(condition.LowDisk)
		testkit.Eventually(t, patience, func(context.Context) error {
			if s.native.Connect(); s.native.GetState() != connectivity.TransientFailure {
				return errors.New(s.native.GetState().String())
			}
			return nil
		})

		// The port still serves HTTP/2, which `conclave status` uses, and the client port serves maintenance.
		transport := &http.Transport{Protocols: new(http.Protocols)}
		transport.Protocols.SetUnencryptedHTTP2(true)
		res, err := (&http.Client{Transport: transport}).Get("http://" + s.native.Target() + "/health")
		testkit.Must(t, err)
		if _ = res.Body.Close(); res.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("/health: %s", res.Status)
		}
		transport.CloseIdleConnections()
		testkit.Must(t, second(pb.NewMaintenanceClient(s.connect).Defragment(within(t), &pb.DefragmentRequest{})))

		fitness.Set(condition.Well)
		s.awaitHealth(`"health":"true"`)
		s.native.ResetConnectBackoff()
	}
}

func TestStaleNodeEndsStreamsAndWaits(t *testing.T) {
	t.Parallel()
	well := newSite(t)
	s, fitness := unwellTwin(well)
	ctx := within(t)
	well.put("line/holder", "")
	awaitKeys := func(want int64) {
		testkit.Eventually(t, patience, func(ctx context.Context) error {
			res, err := pb.NewKVClient(well.native).Range(ctx, &pb.RangeRequest{Key: []byte("line/"), RangeEnd: []byte("line0")})
			if res.GetCount() != want {
				return fmt.Errorf("%d keys, %v", res.GetCount(), err)
			}
			return nil
		})
	}
	watch, err := pb.NewWatchClient(s.native).Watch(clientv3.WithRequireLeader(ctx))
	testkit.Must(t, err)
	testkit.Must(t, watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}}))
	testkit.Must(t, second(watch.Recv()))
	keepAlive, err := pb.NewLeaseClient(s.native).LeaseKeepAlive(ctx)
	testkit.Must(t, err)
	var waits sync.WaitGroup
	for name, wait := range map[string]func() error{
		"watch":     func() error { return second(watch.Recv()) },
		"keepalive": func() error { return second(keepAlive.Recv()) },
		"lock": func() error {
			return second(v3lockpb.NewLockClient(s.native).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("line")}))
		},
		"campaign": func() error {
			return second(v3electionpb.NewElectionClient(s.native).Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte("line")}))
		},
	} {
		waits.Go(func() { wantError(t, name, rpctypes.ErrGRPCUnhealthy, wait()) })
	}
	awaitKeys(3)
	fitness.SetStale(true)
	waits.Wait()
	fitness.SetStale(false)
	awaitKeys(1) // the waiters' keys are deleted as soon as that is possible
}
