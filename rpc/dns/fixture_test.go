package dns

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/leaks"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/statemachine/feed"
)

func TestMain(m *testing.M) { os.Exit(leaks.Run(m)) }

const (
	serving  = logv1.InstanceStatus_INSTANCE_STATUS_SERVING
	warning  = logv1.InstanceStatus_INSTANCE_STATUS_WARNING
	draining = logv1.InstanceStatus_INSTANCE_STATUS_DRAINING
)

// fakeCluster has the namespaces default (1) and eu (2), and a real feed. It is also the viewer.
type fakeCluster struct {
	testkit.Fitness
	feed *feed.Feed
	// loaded, if set, is the result of Ready.
	loaded chan struct{}

	mu        sync.Mutex
	instances map[string][]*logv1.Instance // by key, in order
	leaders   map[string]string
	forbidden map[string]bool
	// leader is the result of Healthy, and quorum that of ReadShards.
	leader, quorum error
	// catchUp, if set, is the change that ReadShards waits for.
	catchUp func()
	// afterRead is called after each query has read its data.
	afterRead func(ctx context.Context, q *queryv1.Query)
	reads     int
}

func key(namespace uint32, service string) string { return fmt.Sprint(namespace, "/", service) }

func (f *fakeCluster) change(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

// put adds or replaces an instance. Its ID defaults to its address, and it defaults to serving with weight 1.
func (f *fakeCluster) put(namespace uint32, i *logv1.Instance) {
	if i.Id == "" {
		i.Id = i.Address
	}
	if i.Status == 0 {
		i.Status, i.Weight = serving, max(i.Weight, 1)
	}
	f.change(func() {
		list := f.instances[key(namespace, i.Service)]
		at, found := slices.BinarySearchFunc(list, i.Id, func(i *logv1.Instance, id string) int { return strings.Compare(i.Id, id) })
		if found {
			list = slices.Delete(list, at, at+1)
		}
		f.instances[key(namespace, i.Service)] = slices.Insert(list, at, i)
	})
	f.feed.Publish([]*queryv1.Event{{NamespaceId: namespace, Body: &queryv1.Event_Instance{Instance: &queryv1.InstanceEvent{Instance: i}}}}, nil, 0)
}

// fill adds n instances with different addresses to the default namespace.
func (f *fakeCluster) fill(service string, n int) {
	for i := range n {
		f.put(1, &logv1.Instance{Service: service, Address: fmt.Sprintf("10.1.%d.%d:80", i/256, i%256)})
	}
}

func (f *fakeCluster) LocalNamespace(name string) (api.Namespace, bool) {
	id := uint32(slices.Index([]string{"default", "eu"}, name) + 1)
	return api.Namespace{Name: name, ID: id, Shard: 2}, id > 0
}

func (f *fakeCluster) Query(ctx context.Context, _ uint64, _ api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	answer := new(queryv1.Answer)
	var afterRead func(context.Context, *queryv1.Query)
	f.change(func() {
		f.reads++
		afterRead = f.afterRead
		if get := q.GetGetElection(); get != nil {
			leader := &queryv1.Leader{Value: []byte(f.leaders[get.GetName()])}
			answer.Body = &queryv1.Answer_GetElection{GetElection: &queryv1.GetElectionResult{Election: &queryv1.ElectionInfo{Leader: leader}}}
			return
		}
		list := q.GetListInstances()
		rest := f.instances[key(q.GetNamespaceId(), list.GetService())]
		for len(rest) > 0 && rest[0].GetId() <= list.GetAfterId() {
			rest = rest[1:]
		}
		n := min(len(rest), int(list.GetLimit()))
		answer.Body = &queryv1.Answer_ListInstances{ListInstances: &queryv1.ListInstancesResult{Instances: slices.Clone(rest[:n]), More: n < len(rest)}}
	})
	if afterRead != nil {
		afterRead(ctx, q)
	}
	return answer, ctx.Err()
}

func (f *fakeCluster) Subscribe(_ context.Context, _ uint64, filter feed.Filter) (*feed.Subscription, error) {
	return f.feed.Subscribe(filter), nil
}

func (f *fakeCluster) ReadShards(context.Context, api.ReadOptions) (err error) {
	f.change(func() {
		if err = f.quorum; f.catchUp != nil {
			f.catchUp()
		}
	})
	return err
}

func (f *fakeCluster) Status() cluster.Status { return cluster.Status{} }

func (f *fakeCluster) Healthy() (err error) {
	f.change(func() { err = f.leader })
	return err
}

func (f *fakeCluster) Ready() <-chan struct{} {
	if f.loaded != nil {
		return f.loaded
	}
	ready := make(chan struct{})
	close(ready)
	return ready
}

func (f *fakeCluster) Reads(_ uint32, _ logv1.Thing, name string) (ok bool) {
	f.change(func() { ok = !f.forbidden[name] })
	return ok
}

func (*fakeCluster) Permissions() auth.Permissions { return auth.Permissions{} }

// fixture is a server on a fake cluster.
type fixture struct {
	*fakeCluster
	t      testing.TB
	server *Server
}

// detached returns a fixture whose server is not attached yet.
func detached(t testing.TB, cfg Config) *fixture {
	cfg.Domain, cfg.TTL = "conclave", time.Second
	if cfg.CacheBytes == 0 {
		cfg.CacheBytes = 8 << 20
	}
	f := &fixture{t: t, server: New(cfg), fakeCluster: &fakeCluster{
		feed: feed.New(0), instances: map[string][]*logv1.Instance{}, leaders: map[string]string{}, forbidden: map[string]bool{},
	}}
	t.Cleanup(f.server.Close)
	return f
}

func (f *fixture) attach() {
	f.server.Attach(f.fakeCluster, func(context.Context, string, uint64) (Viewer, error) { return f.fakeCluster, nil })
}

// running returns a fixture whose state is confirmed.
func running(t testing.TB, cfg Config) *fixture {
	f := detached(t, cfg)
	f.attach()
	testkit.Must(t, f.server.source.Load().freshness.confirm(t.Context()))
	return f
}

// question returns a query for "NAME TYPE".
func question(text string) *dns.Msg {
	name, kind, _ := strings.Cut(text, " ")
	return new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.StringToType[kind])
}

func pack(t testing.TB, query *dns.Msg) []byte {
	packet, err := query.Pack()
	testkit.Must(t, err)
	return packet
}

// exchange returns the response to a query, and its size.
func (f *fixture) exchange(query *dns.Msg, over transport) (*dns.Msg, int) {
	f.t.Helper()
	packet, response := f.server.respond(pack(f.t, query), over), new(dns.Msg)
	testkit.Must(f.t, response.Unpack(packet))
	return response, len(packet)
}

// summary returns the response code and the sorted data of the answers.
func summary(response *dns.Msg) string {
	var data []string
	for _, record := range response.Answer {
		data = append(data, strings.TrimPrefix(record.String(), record.Header().String()))
	}
	slices.Sort(data)
	return strings.Join(append([]string{rcodes[response.Rcode]}, data...), ", ")
}

// want checks the summary of the response to "NAME TYPE".
func (f *fixture) want(text, want string) *dns.Msg {
	f.t.Helper()
	response, _ := f.exchange(question(text), overUDP)
	if got := summary(response); got != want {
		f.t.Errorf("%s: got %s, want %s", text, got, want)
	}
	return response
}
