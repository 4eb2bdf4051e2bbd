package conclave

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/balance"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// ErrNoInstance means that a service has no usable instance.
var ErrNoInstance = errors.New("conclave: no instance of the service is serving")

// Balancer distributes calls over the serving instances of a service, by weight. It watches the
// service until the client is closed. Set its fields before the first call.
//
// While no instance is usable, it keeps using those whose sessions only expired: each for five minutes, or until
// a connection to it fails.
type Balancer struct {
	// Zone, if set, gets all calls while one of its instances is usable and responds.
	Zone string
	// Where limits the calls to the instances whose metadata has these entries.
	Where map[string]string
	// ConnectTimeout limits the first attempt to connect to an instance. If no instance
	// connects in time, the limit doubles, at most four times. The default is 1 s.
	ConnectTimeout time.Duration
	// DrainTimeout is how long a connection from DialContext stays usable after its instance
	// has begun to drain or has left. The default is 30 s.
	DrainTimeout time.Duration

	client  *Client
	service string
	begin   sync.Once
	known   chan struct{} // closed when there is a first list or error

	mu        sync.Mutex // protects the following
	instances *balance.Pool
	listed    bool
	err       error // why there has been no list yet
	conns     map[*instanceConn]struct{}
}

// Balancer returns a load balancer for a service. Reuse it, because each one opens a watch.
func (c *Client) Balancer(service string) *Balancer {
	return &Balancer{client: c, service: service, known: make(chan struct{}), conns: make(map[*instanceConn]struct{})}
}

// Pick returns a serving instance or, failing that, one with a warning. It skips the given IDs, and
// fails with ErrNoInstance if no instance remains.
func (b *Balancer) Pick(ctx context.Context, except ...string) (Instance, error) {
	if err := b.ready(ctx); err != nil {
		return Instance{}, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	i, err := b.choose(func(i *conclavev1.Instance) bool { return !slices.Contains(except, i.GetId()) })
	return instanceFrom(i), err
}

// ready waits for the first list of instances.
func (b *Balancer) ready(ctx context.Context) error {
	if b.service == "" { // which would watch all services
		return invalidf("the balancer's service name is empty")
	}
	b.begin.Do(func() { b.client.calls.Start(b.follow) })
	select {
	case <-b.known:
		return nil
	case <-ctx.Done():
		return withOp(call.ContextError(ctx), "find service %q", b.service)
	case <-b.client.calls.Ctx.Done():
		return context.Cause(b.client.calls.Ctx)
	}
}

// choose returns one of the best eligible instances. b.mu is held.
func (b *Balancer) choose(eligible func(*conclavev1.Instance) bool) (*conclavev1.Instance, error) {
	if !b.listed {
		return nil, b.err
	}
	if i := b.instances.Choose(time.Now(), eligible); i != nil {
		return i, nil
	}
	return nil, ErrNoInstance
}

// follow keeps the list current. While it cannot, the last list stays in use.
func (b *Balancer) follow() {
	source, first := b.client.source(b.service), sync.OnceFunc(func() { close(b.known) })
	b.locked(func() {
		b.instances = balance.NewPool(balance.Filter{Zone: b.Zone, Where: maps.Clone(b.Where)}, source.OnFallback)
	})
	source.Follow(b.client.calls.Ctx, func(res *conclavev1.WatchInstancesResponse) {
		b.locked(func() { b.apply(res) })
		first()
	}, func(err error) { // such as a missing permission
		b.locked(func() { b.err = withOp(err, "watch instances of service %q", b.service) })
		first()
	})
}

func (b *Balancer) locked(do func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	do()
}

// apply takes the changes of a response. b.mu is held.
func (b *Balancer) apply(res *conclavev1.WatchInstancesResponse) {
	b.instances.Apply(res, time.Now())
	if b.listed = true; len(b.conns) > 0 {
		conditions := conditionsOf(b.instances, res.GetChanges())
		for conn := range b.conns {
			conn.setCondition(conditions)
		}
	}
}

func init() {
	balance.SourceOf = func(c any, service string) balance.Source { return c.(*Client).source(service) }
}

// source returns a service for a balancer.
func (c *Client) source(service string) balance.Source {
	return balance.Source{Calls: c.calls, Service: service, Namespace: c.namespaceAddress, OnFallback: func() {
		c.calls.Warnings.Warn("conclave: a service has no usable instance; using those whose sessions have expired", "service", service)
		go func() {
			_, end := c.observe(context.Background(), Operation{Type: OperationServiceLost, Name: service})
			end(EndedLost, ErrNoInstance)
		}()
	}}
}
