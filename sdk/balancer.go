package conclave

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/api/usable"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// ErrNoInstance means that a service has no usable instance.
var ErrNoInstance = errors.New("conclave: no instance of the service is serving")

// avoidFor is how long an unreachable instance is used only if there is no other one.
const avoidFor = 5 * time.Second

// maxDraws is how many random instances are tried before all of them are examined.
const maxDraws = 16

// Balancer distributes calls over the serving instances of a service, by weight. It watches the
// service until the client is closed. Set its fields before the first call.
type Balancer struct {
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
	instances instancePool
	err       error                // why there has been no list yet
	avoided   map[string]time.Time // until when, by address
	conns     map[*instanceConn]struct{}
}

// Balancer returns a load balancer for a service. Reuse it, because each one opens a watch.
func (c *Client) Balancer(service string) *Balancer {
	return &Balancer{
		client: c, service: service, known: make(chan struct{}),
		avoided: make(map[string]time.Time), conns: make(map[*instanceConn]struct{}),
	}
}

// Pick returns a serving instance or, failing that, one with a warning. It skips the given IDs, and
// fails with ErrNoInstance if no instance remains.
func (b *Balancer) Pick(ctx context.Context, except ...string) (Instance, error) {
	if err := b.ready(ctx); err != nil {
		return Instance{}, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.choose(func(i *Instance) bool { return !slices.Contains(except, i.ID) })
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

// choose returns one of the best eligible instances, at random by weight. b.mu is held.
func (b *Balancer) choose(eligible func(*Instance) bool) (Instance, error) {
	if b.err != nil {
		return Instance{}, b.err
	}
	now := time.Now()
	for range maxDraws {
		if i := b.instances.draw(); i != nil && eligible(i) && !now.Before(b.avoided[i.Address]) {
			return *i, nil
		}
	}
	var (
		chosen *Instance
		best   usable.Rank
		total  int
	)
	for n := range b.instances.all {
		i := &b.instances.all[n]
		rank := usable.RankOf(i.Status, i.Weight)
		if rank == usable.Never || !eligible(i) {
			continue
		}
		if !now.Before(b.avoided[i.Address]) {
			rank += usable.Preferred // above all that are avoided
		}
		if rank > best {
			best, total = rank, 0
		}
		if rank == best {
			if total += i.Weight; rand.IntN(total) < i.Weight {
				chosen = i
			}
		}
	}
	if chosen == nil {
		return Instance{}, ErrNoInstance
	}
	return *chosen, nil
}

// isUsable reports whether an instance may get new traffic.
func isUsable(i *Instance) bool { return usable.RankOf(i.Status, i.Weight) != usable.Never }

// follow keeps the list current. While it cannot, the last list stays in use.
func (b *Balancer) follow() {
	ctx, first := b.client.calls.Ctx, sync.OnceFunc(func() { close(b.known) })
	listed := false
	for failures := (call.Backoff{}); ctx.Err() == nil; pause.For(ctx, failures.Next(0)) {
		for update, err := range b.client.WatchInstanceChanges(ctx, b.service) {
			if ctx.Err() != nil {
				return
			}
			b.mu.Lock()
			if err == nil {
				b.apply(update)
			} else if !listed {
				b.err = err // such as a missing permission
			}
			b.mu.Unlock()
			first()
			if err != nil {
				b.client.calls.Log.Warn("the list of a service's instances is stale", "service", b.service, "error", err)
				break
			}
			listed = true
			failures.Reset()
		}
	}
}

// apply takes the changes of an update. b.mu is held.
func (b *Balancer) apply(update InstancesUpdate) {
	b.instances.apply(update)
	b.err = nil
	if update.Snapshot {
		clear(b.avoided)
	}
	for _, change := range update.Changes {
		delete(b.avoided, change.Instance.Address) // it may have been restarted
	}
	if len(b.conns) > 0 {
		conditions := conditionsOf(&b.instances, update.Changes)
		for conn := range b.conns {
			conn.setCondition(conditions)
		}
	}
}
