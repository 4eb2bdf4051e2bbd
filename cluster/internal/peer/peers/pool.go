package peers

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
)

// Pool has a Peer for each other member. It is the catalog's Observer, and safe for concurrent use.
type Pool struct {
	client   *Client
	catalog  *catalog.Catalog
	replicas *replica.Host
	// running is done when the peers' goroutines must end, and work counts them.
	running context.Context
	work    sync.WaitGroup

	mu       sync.Mutex // protects what follows
	peers    map[string]*Peer
	watchers []func(context.Context, *Peer)
	// reports may be read without mu. changed is closed and replaced with it.
	reports atomic.Pointer[Reports]
	changed chan struct{}
}

// NewPool returns an empty pool whose goroutines end when ctx is done; see Wait.
func NewPool(ctx context.Context, client *Client, replicas *replica.Host) *Pool {
	p := &Pool{client: client, catalog: client.catalog, replicas: replicas, running: ctx, peers: make(map[string]*Peer), changed: make(chan struct{})}
	p.reports.Store(new(Reports))
	return p
}

// Watch runs a function in a goroutine for each peer that is added later. Its context is done when
// the peer is removed or the pool stops.
func (p *Pool) Watch(watch func(context.Context, *Peer)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watchers = append(p.watchers, watch)
}

// Wait waits until the goroutines of all peers have ended. The context of NewPool must be done.
func (p *Pool) Wait() {
	p.mu.Lock() // after this, SetPeer sees that the context is done
	p.watchers = nil
	p.mu.Unlock()
	p.work.Wait()
}

// SetPeer adds a peer, or updates its address.
func (p *Pool) SetPeer(name, url string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if peer := p.peers[name]; peer != nil {
		peer.setURL(url)
		return
	}
	if p.running.Err() != nil {
		return
	}
	ctx, peer := p.startLocked(name, url)
	p.peers[name] = peer
	p.work.Go(func() { peer.poll(ctx) })
	for _, watch := range p.watchers {
		p.work.Go(func() { watch(ctx, peer) })
	}
}

// startLocked returns a new peer and the context of its goroutines.
func (p *Pool) startLocked(name, url string) (context.Context, *Peer) {
	ctx, stop := context.WithCancel(p.running)
	peer := &Peer{
		name: name, client: p.client, pool: p, running: ctx, stop: stop,
		disturbed: make(chan struct{}, 1), idleReads: make(chan *readStream, maxIdleReads),
	}
	peer.setURL(url)
	peer.calls = newForwardStreams(newForwarder(peer.service), newForwarder(peer.service))
	p.work.Go(func() { peer.calls.quiet.run(ctx) })
	p.work.Go(func() { peer.calls.busy.run(ctx) })
	return ctx, peer
}

// Self returns a new peer that calls this node's own peer port. It is not among the pool's peers.
func (p *Pool) Self() *Peer {
	url := p.catalog.PeerURL()
	p.mu.Lock()
	defer p.mu.Unlock()
	_, peer := p.startLocked(p.client.id.Name, url)
	return peer
}

// RemovePeer removes a peer and ends its goroutines.
func (p *Pool) RemovePeer(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if peer := p.peers[name]; peer != nil {
		peer.stop()
		delete(p.peers, name)
		p.publishLocked(slices.DeleteFunc(slices.Clone(p.Reports()), func(r NodeStatus) bool { return r.Node == name }))
	}
}

// Get returns the peer with a name, nil if there is none.
func (p *Pool) Get(name string) *Peer {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.peers[name]
}

// Names returns the names of all peers.
func (p *Pool) Names() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.peers))
}
