package grpcresolver

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/internal/balance"
)

const (
	policyConfig = `{"loadBalancingConfig": [{"` + Scheme + `": {}}]}`
	// connectPatience is how long calls wait for a new connection although others are ready.
	connectPatience = 100 * time.Millisecond
)

func init() { balancer.Register(policyBuilder{}) }

// service is what the resolver tells the policy, under serviceKey.
type service struct {
	source balance.Source
	filter balance.Filter
}

type serviceKey struct{}

type policyBuilder struct{}

func (policyBuilder) Name() string { return Scheme }

func (policyBuilder) Build(conn balancer.ClientConn, _ balancer.BuildOptions) balancer.Balancer {
	p := &policy{conn: conn, links: make(map[string]*link), err: balancer.ErrNoSubConnAvailable}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// policy follows a service, and keeps a connection to each usable address. It is also the picker. gRPC's own policies
// ignore weights, and take the whole list at each change.
type policy struct {
	conn      balancer.ClientConn
	ctx       context.Context
	cancel    context.CancelFunc
	following sync.WaitGroup

	mu     sync.Mutex // protects the following
	pool   *balance.Pool
	links  map[string]*link // by address
	counts [linkStates]int
	listed bool
	err    error // why no call can be sent, if no link is usable
}

type linkState int

const (
	connecting linkState = iota
	slow                 // still connecting after connectPatience
	ready
	failed // until it is ready again
	linkStates
)

// link is the connection to an address.
type link struct {
	balancer.SubConn
	address string
	state   linkState
}

func (p *policy) UpdateClientConnState(state balancer.ClientConnState) error {
	of, ok := state.ResolverState.Attributes.Value(serviceKey{}).(*service)
	if !ok {
		return balancer.ErrBadResolverState
	}
	p.update(func() {
		if p.pool == nil {
			p.pool = balance.NewPool(of.filter, of.source.OnFallback)
			p.pool.OnUsable = p.setUsable
			p.following.Go(func() { p.follow(of.source) })
		}
	})
	return nil
}

func (p *policy) follow(source balance.Source) {
	source.Follow(p.ctx, func(res *conclavev1.WatchInstancesResponse) {
		p.update(func() {
			p.listed, p.err = true, conclave.ErrNoInstance
			p.pool.Apply(res, time.Now())
		})
	}, func(err error) {
		p.update(func() {
			if !p.listed {
				p.err = fmt.Errorf("watch instances of service %q: %w", source.Service, err)
			}
		})
	})
}

// update makes a change, and lets the calls that wait pick again.
func (p *policy) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		return
	}
	change()
	state := connectivity.TransientFailure
	if p.counts[ready] > 0 {
		state = connectivity.Ready
	} else if p.counts[connecting]+p.counts[slow] > 0 || p.err == balancer.ErrNoSubConnAvailable {
		state = connectivity.Connecting
	}
	p.conn.UpdateState(balancer.State{ConnectivityState: state, Picker: p})
}

// setUsable opens or closes the link to an address. Calls in progress finish. p.mu is held.
func (p *policy) setUsable(address string, usable bool) {
	if l := p.links[address]; l != nil {
		l.Shutdown()
		p.counts[l.state]--
		delete(p.links, address)
	}
	if !usable {
		return
	}
	l := &link{address: address}
	//lint:ignore SA1019 only a SubConn with several addresses is deprecated
	sub, err := p.conn.NewSubConn([]resolver.Address{{Addr: address}}, balancer.NewSubConnOptions{
		StateListener: func(state balancer.SubConnState) { p.update(func() { p.changed(l, state) }) },
	})
	if err != nil {
		return // the channel is closing
	}
	l.SubConn, p.links[address] = sub, l
	p.counts[connecting]++
	p.connect(l)
}

// connect lets calls wait for a link, but not for long. p.mu is held.
func (p *policy) connect(l *link) {
	p.setState(l, connecting)
	l.Connect()
	time.AfterFunc(connectPatience, func() {
		p.update(func() {
			if p.links[l.address] == l && l.state == connecting {
				p.setState(l, slow)
			}
		})
	})
}

// changed takes a new state of a connection. p.mu is held.
func (p *policy) changed(l *link, now balancer.SubConnState) {
	switch state := now.ConnectivityState; {
	case p.links[l.address] != l: // it was shut down
	case state == connectivity.Ready:
		p.setState(l, ready)
	case state == connectivity.Idle && l.state == ready:
		p.connect(l)
	case state == connectivity.Idle:
		l.Connect()
	case state == connectivity.TransientFailure:
		p.err = fmt.Errorf("%w: %w", conclave.ErrNoInstance, now.ConnectionError)
		p.setState(l, failed)
		p.pool.Failed(l.address, time.Now())
	}
}

func (p *policy) setState(l *link, state linkState) {
	p.counts[l.state]--
	p.counts[state]++
	l.state = state
	p.pool.SetReady(l.address, state == ready || state == connecting)
}

// Pick implements balancer.Picker.
func (p *policy) Pick(call balancer.PickInfo) (balancer.PickResult, error) {
	counted := !isStream(call.FullMethodName)
	p.mu.Lock()
	defer p.mu.Unlock()
	began := time.Now()
	l := p.choose(began)
	switch {
	case l == nil && p.counts[slow] == 0:
		return balancer.PickResult{}, p.err
	case l == nil || l.state != ready:
		return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
	case !counted:
		return balancer.PickResult{SubConn: l.SubConn}, nil
	}
	p.pool.Sent(l.address, began)
	return balancer.PickResult{SubConn: l.SubConn, Done: func(end balancer.DoneInfo) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if end.BytesReceived {
			p.pool.Responded(l.address, time.Since(began))
		} else if code := status.Code(end.Err); code != codes.DeadlineExceeded && code != codes.Canceled {
			p.pool.Withdraw(l.address)
		}
	}}, nil
}

// choose returns a link that is ready or has just begun to connect, or nil. p.mu is held.
func (p *policy) choose(now time.Time) *link {
	if p.counts[ready]+p.counts[connecting] == 0 {
		return nil
	}
	return p.links[p.pool.Choose(now, func(i *conclavev1.Instance) bool {
		l := p.links[i.GetAddress()]
		return l != nil && (l.state == ready || l.state == connecting)
	}).GetAddress()]
}

// isStream reports whether a method is known to stream. gRPC tells a picker only the end of a call, which then says
// nothing about its first response.
func isStream(method string) bool {
	found, _ := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.Replace(strings.TrimPrefix(method, "/"), "/", ".", 1))) // nil if unknown
	m, ok := found.(protoreflect.MethodDescriptor)
	return ok && (m.IsStreamingClient() || m.IsStreamingServer())
}

func (p *policy) Close() {
	p.cancel()
	p.following.Wait()
	p.mu.Lock()
	defer p.mu.Unlock()
	for address := range p.links {
		p.setUsable(address, false)
	}
}

// ResolverError does nothing, because the resolver reports none.
func (*policy) ResolverError(error) {}

// ExitIdle does nothing, because each link connects again by itself.
func (*policy) ExitIdle() {}

// UpdateSubConnState is not called, because each link has a listener.
func (*policy) UpdateSubConnState(balancer.SubConn, balancer.SubConnState) {}
