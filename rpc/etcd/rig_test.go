package etcd_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/leaks"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testport"
	"github.com/conclavehq/conclave/internal/security/secure"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/rpc/etcd"
	"github.com/conclavehq/conclave/test/rig/inprocess"
)

// The HTTP server waits half a second for the other side before it closes a connection whose
// body it did not read to the end.
func TestMain(m *testing.M) {
	os.Exit(leaks.Run(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait")))
}

// patience is how long anything in these tests may take.
const patience = 30 * time.Second

// site is a node with both of its ports.
type site struct {
	*cluster.Cluster
	t *testing.T
	// plain is where the client port is; native and connect are connections to
	// etcd's port and to the client port.
	plain           string
	native, connect *grpc.ClientConn
	api             *etcd.Server
	end             sync.Once
	ends            []func()
	bodyBytes       atomic.Int64 // that the handlers have read from HTTP requests
}

type countedBody struct {
	io.ReadCloser
	bytes *atomic.Int64
}

func (b countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.bytes.Add(int64(n))
	return n, err
}

// newSites starts nodes named a, b, c … of one cluster.
func newSites(t *testing.T, size int) []*site {
	t.Helper()
	var urls []string
	for i := range size {
		urls = append(urls, "http://"+string(rune('a'+i))+":2379")
	}
	var sites []*site
	for _, c := range inprocess.Start(t, urls...) {
		s := &site{Cluster: c, t: t}
		t.Cleanup(s.stop)
		s.serve()
		sites = append(sites, s)
	}
	return sites
}

func newSite(t *testing.T) *site {
	t.Helper()
	return newSites(t, 1)[0]
}

// serve lets a server answer on two ports.
func (s *site) serve() {
	s.t.Helper()
	s.serveConfig(etcd.Config{Cluster: s})
}

// serveConfig is serve with a configuration, to which it adds the rights.
func (s *site) serveConfig(config etcd.Config) {
	s.t.Helper()
	config.Rights = auth.NewGuard(s.Cluster, auth.Config{Log: zerolog.Nop()})
	var err error
	if s.api, err = etcd.New(config); err != nil {
		s.t.Fatal(err)
	}
	mux := http.NewServeMux()
	s.api.Mount(mux)
	web := rpc.HTTPServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		counted := *r
		counted.Body = countedBody{r.Body, &s.bodyBytes}
		mux.ServeHTTP(w, &counted)
	}))
	var serving sync.WaitGroup
	client, port := testport.Listen(s.t), testport.Listen(s.t)
	serving.Go(func() { _ = web.Serve(client) })
	serving.Go(func() { _ = s.api.Serve(port, secure.Gate{}, web) })
	s.plain = "http://" + client.Addr().String()
	s.native, s.connect = dial(s.t, port), dial(s.t, client)
	s.ends = append(s.ends, func() {
		_ = s.native.Close()
		_ = s.connect.Close()
		s.api.Close()
		_ = web.Close()
		serving.Wait()
	})
}

// stop ends the servers and then the node, without handing leadership over.
func (s *site) stop() {
	s.end.Do(func() {
		for _, end := range s.ends {
			end()
		}
		now, cancel := context.WithCancel(context.Background())
		cancel()
		_ = s.Stop(now)
	})
}

func dial(t *testing.T, l net.Listener) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// ports are the connections to both ports, by what to call them.
func (s *site) ports() map[string]*grpc.ClientConn {
	return map[string]*grpc.ClientConn{"native": s.native, "connect": s.connect}
}

func within(t *testing.T) context.Context { return testkit.Within(t, patience) }

// led waits until all sites know the same leader of the namespace's shard, and
// returns it and another one.
func led(t *testing.T, sites []*site) (leader, other *site) {
	t.Helper()
	where, err := sites[0].Namespace(within(t), etcd.DefaultNamespace)
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, patience, func(context.Context) error {
		known := sites[0].RaftView(where.Shard).LeaderID
		leader, other = nil, nil
		for _, s := range sites {
			view := s.RaftView(where.Shard)
			switch {
			case view.LeaderID == 0 || view.LeaderID != known:
				return errors.New("the nodes know no common leader")
			case view.MemberID == known:
				leader = s
			default:
				other = s
			}
		}
		return nil
	})
	return leader, other
}

// wantError checks the text of an error, and its code.
func wantError(t *testing.T, what string, want, err error) {
	t.Helper()
	if status.Convert(err).Message() != status.Convert(want).Message() || status.Code(err) != status.Code(want) {
		t.Errorf("%s: %v, want %v", what, err, want)
	}
}

func second[A any](_ A, err error) error { return err }

// checkHeader checks what every answer begins with.
func checkHeader(t *testing.T, what string, h *pb.ResponseHeader) {
	t.Helper()
	if h.GetClusterId() == 0 || h.GetMemberId() == 0 || h.GetRaftTerm() == 0 || h.GetRevision() == 0 {
		t.Errorf("%s: header %v is not complete", what, h)
	}
}

// propose has a command applied to the namespace through a node.
func (s *site) propose(command *logv1.Command) *logv1.Result {
	s.t.Helper()
	where, err := s.Namespace(within(s.t), etcd.DefaultNamespace)
	if err != nil {
		s.t.Fatal(err)
	}
	command.NamespaceId = where.ID
	result, err := s.Propose(within(s.t), where.Shard, command)
	if err != nil || result.GetRefusal() != nil {
		s.t.Fatalf("%v: %v %v", command, err, result.GetRefusal())
	}
	return result
}

func (s *site) put(key, value string) *logv1.Result {
	s.t.Helper()
	return s.propose(&logv1.Command{Body: &logv1.Command_Put{Put: &logv1.Put{Key: []byte(key), Value: []byte(value)}}})
}

func (s *site) remove(key string) *logv1.Result {
	s.t.Helper()
	return s.propose(&logv1.Command{Body: &logv1.Command_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: []byte(key)}}})
}

func (s *site) compact(revision int64) *logv1.Result {
	s.t.Helper()
	return s.propose(&logv1.Command{Body: &logv1.Command_Compact{Compact: &logv1.Compact{Revision: revision}}})
}

// await waits until the node has applied what a result is of.
func (s *site) await(result *logv1.Result) {
	s.t.Helper()
	where, err := s.Namespace(within(s.t), etcd.DefaultNamespace)
	if err != nil {
		s.t.Fatal(err)
	}
	_, err = s.Query(within(s.t), where.Shard, api.ReadOptions{Serializable: true, MinIndex: result.GetIndex()},
		&queryv1.Query{Body: &queryv1.Query_GetStatus{GetStatus: &queryv1.GetStatus{}}})
	if err != nil {
		s.t.Fatal(err)
	}
}
