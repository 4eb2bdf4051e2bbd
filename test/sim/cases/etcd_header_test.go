//go:build linux && amd64

package cases

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// etcdConns returns a connection to each node. Unlike etcd's client, it retries nothing.
func (c *cluster) etcdConns() (conns []*grpc.ClientConn) {
	for _, n := range c.Nodes() {
		conn, err := grpc.NewClient("passthrough:///"+strings.TrimPrefix(n.EtcdURL(), "http://"), grpc.WithTransportCredentials(insecure.NewCredentials()))
		c.must(err)
		conns = append(conns, conn)
	}
	return conns
}

// etcdLogin returns a context with a new token.
func (c *cluster) etcdLogin(conn *grpc.ClientConn, user string) (context.Context, *pb.AuthenticateResponse) {
	login, err := pb.NewAuthClient(conn).Authenticate(c.ctx, &pb.AuthenticateRequest{Name: user, Password: "secret"})
	c.must(err)
	return metadata.AppendToOutgoingContext(c.ctx, "token", login.GetToken()), login
}

// etcdObserver is a user's client that remembers the highest numbers in its responses.
type etcdObserver struct {
	*cluster
	user    string
	highest map[string]uint64
}

func (o *etcdObserver) see(what string, number uint64) {
	o.t.Helper()
	if number < o.highest[what] {
		o.t.Fatalf("%s sees the %s fall from %d to %d", o.user, what, o.highest[what], number)
	}
	o.highest[what] = number
}

type withHeader interface{ GetHeader() *pb.ResponseHeader }

func (o *etcdObserver) header(response withHeader, err error) {
	o.t.Helper()
	o.must(err)
	o.see("term", response.GetHeader().GetRaftTerm())
	if revision := response.GetHeader().GetRevision(); revision != 0 {
		o.see("revision", uint64(revision))
	}
}

func (o *etcdObserver) anonymous(response withHeader, err error) {
	o.t.Helper()
	if h := response.GetHeader(); err != nil || h.GetClusterId() == 0 || h.GetRaftTerm() != 0 || h.GetRevision() != 0 {
		o.t.Fatalf("the header before a login: %v, %v", h, err)
	}
}

// visit makes calls of each kind at a node. The first is linearizable, because the others may be stale, as in etcd.
func (o *etcdObserver) visit(ctx context.Context, n *rig.Node, conn *grpc.ClientConn, write bool) {
	kv, members := pb.NewKVClient(conn), pb.NewClusterClient(conn)
	if write {
		o.header(kv.Put(ctx, &pb.PutRequest{Key: []byte("k")}))
	}
	o.header(kv.Range(ctx, &pb.RangeRequest{Key: []byte("k")}))
	o.header(members.MemberList(ctx, &pb.MemberListRequest{}))
	_, login := o.etcdLogin(conn, o.user)
	o.header(login, nil)
	status, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
	o.header(status, err)
	o.see("index", status.GetRaftAppliedIndex())
	leader := "leader of term " + strconv.FormatUint(status.GetRaftTerm(), 10)
	if known := o.highest[leader]; known != 0 && known != status.GetLeader() {
		o.t.Fatalf("%s names another %s", n.Name(), leader)
	}
	o.highest[leader] = status.GetLeader()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.EtcdURL()+"/v2/keys/?quorum=true", nil)
	o.must(err)
	req.SetBasicAuth(o.user, "secret")
	v2, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	o.must(err)
	o.must(v2.Body.Close())
	for what, header := range map[string]string{"term": "X-Raft-Term", "index": "X-Raft-Index", "revision": "X-Etcd-Index"} {
		number, err := strconv.ParseUint(v2.Header.Get(header), 10, 64)
		o.must(err)
		o.see(what, number)
	}

	o.anonymous(pb.NewAuthClient(conn).AuthStatus(o.ctx, &pb.AuthStatusRequest{}))
	watch, err := pb.NewWatchClient(conn).Watch(o.ctx)
	o.must(err)
	o.must(watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("k")}}}))
	o.anonymous(watch.Recv())
}

// The system shard, the default namespace and a tenant have different terms, and each data shard is missing on
// one node. Patroni takes a node whose term is lower than an earlier one for stale.
func TestEtcdClientsSeeOneCluster(t *testing.T) {
	simulate(t, rig.Config{Nodes: 4, Flags: []string{"--enable-v2", "--bcrypt-cost", "4"}}, func(c *cluster) {
		_, err := c.Place(c.ctx, 3)
		c.must(err)
		tenant, err := c.client.CreateNamespaceWith(c.ctx, "blue", conclave.NamespaceOptions{OwnShard: true})
		c.must(err)
		hosts := map[uint64][]*rig.Node{1: c.Nodes()}
		for _, shard := range []uint64{rig.DefaultShard, tenant.Shard} {
			hosts[shard], err = c.Hosts(c.ctx, shard)
			c.must(err)
		}
		c.must(c.client.AddUser(c.ctx, "root", "secret", "root"))
		c.must(c.client.AddUser(c.ctx, "blue", "secret", "root"))
		c.must(c.client.EnableAuth(c.ctx))
		root, conns := c.at(c.Nodes()[0], asRoot()), c.etcdConns()
		c.must(root.SetEtcdNamespace(c.ctx, "blue", "blue"))

		for _, user := range []string{"root", "blue"} {
			o := &etcdObserver{c, user, make(map[string]uint64)}
			ctx, _ := c.etcdLogin(conns[0], user)
			for _, shard := range []uint64{1, rig.DefaultShard, tenant.Shard} {
				for round := range 8 {
					c.must(root.MoveLeader(c.ctx, hosts[shard][round%3].Name(), shard))
					for i := range conns {
						at := (i + round) % len(conns)
						o.visit(ctx, c.Nodes()[at], conns[at], round >= 4)
					}
				}
			}
			if o.highest["term"] < 8 {
				t.Errorf("%s sees only term %d after the transfers", user, o.highest["term"])
			}
		}
		c.must(root.SetEtcdNamespace(c.ctx, "blue", ""))
		c.must(root.DisableAuth(c.ctx))
	})
}
