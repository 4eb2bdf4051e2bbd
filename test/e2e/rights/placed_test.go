package rights

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// holds reports whether the node has a replica of a namespace.
func (s *site) holds(namespace string) bool {
	where, _ := s.node.Cluster().LocalNamespace(namespace)
	return slices.ContainsFunc(s.node.Cluster().Status().Shards, func(shard api.ShardStatus) bool { return shard.Shard == where.Shard && !shard.Remote })
}

// resolves returns the response code and the number of addresses of the service web.
func (s *site) resolves(namespace string) string {
	query := new(dns.Msg).SetQuestion("web.service."+namespace+".conclave.", dns.TypeA)
	response, err := dns.Exchange(query, address(s.settings.DNS.ListenURLs))
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(dns.RcodeToString[response.Rcode], " ", len(response.Answer))
}

func (s *site) snapshots(token string) {
	s.t.Helper()
	stream, err := pb.NewMaintenanceClient(s.etcd).Snapshot(withToken(s.t, token), &pb.SnapshotRequest{})
	for err == nil {
		_, err = stream.Recv()
	}
	if err != io.EOF {
		s.t.Errorf("the snapshot: %v", err)
	}
}

// newPlaced starts five nodes, on which the tenants blue and green have three replicas each. far are the
// two nodes without blue, which both have green.
func newPlaced(t *testing.T) (near, far []*site, blue string) {
	sites := newSites(t, 5, func(c *config.Server) {
		c.DataShards, c.DNS.ListenURLs, c.DNS.User, c.DNS.MaxStale = 2, "udp://"+launch.Addresses(1)[0], "root", 5*time.Second
	})
	s := sites[0]
	s.must("AuthService/AddUser", `{"name":"root","password":"secret"}`)
	s.must("AuthService/EnableAuth", `{}`)
	root := s.login("root")
	for _, s := range sites {
		s.root = root
	}
	testkit.Until(t, patience, "placement", func() bool {
		_, err := s.node.Cluster().Governor().SetPlacement(t.Context(), api.PlacementChange{Replicas: 3})
		return err == nil
	})
	blue = s.tenant("blue")
	s.tenant("green")
	testkit.Until(t, patience, "the replicas", func() bool {
		near, far = nil, nil
		green := 0
		for _, s := range sites {
			if s.holds("green") {
				green++
			}
			if s.holds("blue") {
				near = append(near, s)
			} else if s.holds("green") {
				far = append(far, s)
			}
		}
		return len(near) == 3 && len(far) == 2 && green == 3 && !slices.ContainsFunc(s.node.Cluster().Governor().Placement().Shards, func(p api.PlacedShard) bool { return len(p.Replicas) != 3 })
	})
	return near, far, blue
}

// A tenant is served by a node without its data, and while the shard of another has no quorum.
func TestPlacedTenants(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	near, far, blue := newPlaced(t)
	s := far[0]
	session := func(token, namespace string) string { return s.session(&identity{token: token}, namespace) }
	register := func(namespace, host string) {
		s.must("RegistryService/RegisterInstance", fmt.Sprintf(`{"namespace":%q,"instance":{"service":"web","id":%q,"address":"%[2]s:80","leaseId":%q}}`,
			namespace, host, session(s.root, namespace)))
	}
	shows(t, s.grpc(blue, etcdPut, putOf("/k", "blue")), `"revision":"2"`)
	shows(t, s.grpc(blue, "etcdserverpb.Watch/Watch", `{"createRequest":`+keyOf("/k")+`}`), `"revision":"2"`, "created")
	shows(t, s.grpc(blue, "etcdserverpb.Maintenance/Status", `{}`), "leader", "raftIndex")
	shows(t, s.grpc(blue, "etcdserverpb.Maintenance/HashKV", `{}`), "hash")
	s.snapshots(blue)
	register("green", "10.0.0.9")
	for i, host := range []string{"10.0.0.1", "10.0.0.2"} {
		register("blue", host)
		testkit.Until(t, patience, "DNS without a replica", func() bool { return s.resolves("blue") == fmt.Sprint("NOERROR ", i+1) })
	}
	where, _ := s.node.Cluster().LocalNamespace("blue")
	for path, want := range map[string]string{
		"/v2/keys/k": `"blue"`, "/sd/prometheus?namespace=blue": "10.0.0.2:80",
		"/metrics": fmt.Sprintf(`conclave_shard_has_leader{shard="%d"} 1`, where.Shard),
	} {
		if status, body := s.v2(blue, "GET", path, ""); status != http.StatusOK || !strings.Contains(body, want) {
			t.Errorf("%s: %d %.300s", path, status, body)
		}
	}

	s = near[slices.IndexFunc(near, func(s *site) bool { return !s.holds("green") })]
	const mutex = `{"namespace":"blue","name":"m"`
	s.must("MutexService/AcquireMutex", mutex+`,"leaseId":"`+session(s.root, "blue")+`"}`)
	waiter, ended := session(blue, "blue"), make(chan answer, 1)
	go func() {
		ended <- s.connect(blue, "conclave.v1.MutexService/AcquireMutex", mutex+`,"leaseId":"`+waiter+`","waitForever":true}`)
	}()
	s.until("MutexService/GetMutex", mutex+"}", `"waiting"`)
	for _, gone := range far {
		testkit.Must(t, gone.node.Stop(context.Background()))
	}
	// This skips the guard, like a node that fails after the change. It cannot reach green.
	brief, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	revoke := &logv1.Command{Body: &logv1.Command_RevokeRole{RevokeRole: &logv1.RevokeRole{User: "user-blue", Role: "role-blue"}}}
	status, err := s.node.Cluster().Tables().Rights(brief, api.ReadOptions{}, &queryv1.GetRights{Brief: true})
	testkit.Must(t, err)
	if err := s.node.Cluster().Tables().ChangeRights(cluster.Stamped(brief, status.GetRevision()), revoke); !errors.Is(err, api.ErrUnfinished) {
		t.Fatalf("the revocation: %v", err)
	}
	shows(t, <-ended, "permission_denied")
	testkit.Until(t, patience, "the end of the wait", func() bool { return !strings.Contains(s.must("MutexService/GetMutex", mutex+"}").body, `"waiting"`) })
	for _, s := range near {
		testkit.Until(t, patience, "DNS of the lost shard", func() bool { return s.resolves("green") == "SERVFAIL 0" })
		if got := s.resolves("blue"); got != "NOERROR 2" {
			t.Errorf("DNS of the other shard: %s", got)
		}
	}
}
