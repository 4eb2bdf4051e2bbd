package peers

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/catalog"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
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
	heard    func(string, time.Time, *peerv1.StatusResponse)
}

// NewPool returns an empty pool whose goroutines end when ctx is done; see Wait.
func NewPool(ctx context.Context, client *Client, replicas *replica.Host) *Pool {
	return &Pool{client: client, catalog: client.catalog, replicas: replicas, running: ctx, peers: make(map[string]*Peer),
		heard: func(string, time.Time, *peerv1.StatusResponse) {}}
}

// OnStatus passes each status of a peer that is added later to a function, with the time of the request.
func (p *Pool) OnStatus(heard func(node string, asked time.Time, status *peerv1.StatusResponse)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.heard = heard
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
	for _, watch := range p.watchers {
		p.work.Go(func() { watch(ctx, peer) })
	}
}

// startLocked returns a new peer and the context of its goroutines.
func (p *Pool) startLocked(name, url string) (context.Context, *Peer) {
	ctx, stop := context.WithCancel(p.running)
	peer := &Peer{
		name: name, client: p.client, replicas: p.replicas, heard: p.heard, running: ctx, stop: stop,
		disturbed: make(chan struct{}, 1), idleReads: make(chan *readStream, maxIdleReads),
	}
	peer.setURL(url)
	peer.calls = newForwardLanes(newForwarder(peer.service), newForwarder(peer.service))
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
	}
}

// Get returns the peer with a name, nil if there is none.
func (p *Pool) Get(name string) *Peer {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.peers[name]
}

// ByReplica returns the peer with a replica ID, nil if there is none.
func (p *Pool) ByReplica(id uint64) *Peer { return p.Get(p.catalog.NameOf(id)) }

// Names returns the names of all peers.
func (p *Pool) Names() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.peers))
}
