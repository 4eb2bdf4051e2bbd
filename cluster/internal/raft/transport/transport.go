package transport

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
	"github.com/rs/zerolog"
)

// maxConnsPerPeer bounds the accepted connections of one node. Dragonboat opens
// one for messages and up to 64 for snapshots; those of a vanished peer linger
// until keep-alive notices.
const maxConnsPerPeer = 128

// Factory creates the transport of a NodeHost. Set it as
// NodeHostConfig.Expert.TransportFactory, and Config.Registry as NodeRegistryFactory. A
// Mux serves one NodeHost at a time.
type Factory struct {
	cfg Config
	mux *Mux
}

var _ config.TransportFactory = (*Factory)(nil)

// NewFactory checks cfg. The transport itself starts with the NodeHost.
func NewFactory(mux *Mux, cfg Config) (*Factory, error) {
	if cfg.Registry == nil {
		return nil, errors.New("transport: Config.Registry is required")
	}
	if err := cfg.Self.validate(); err != nil {
		return nil, err
	}
	if cfg.Dial == nil {
		cfg.Dial = dialTCP
	}
	return &Factory{cfg: cfg, mux: mux}, nil
}

// Create is called by NewNodeHost.
func (f *Factory) Create(_ config.NodeHostConfig,
	onBatch raftio.MessageHandler, onChunk raftio.ChunkHandler) raftio.ITransport {
	t := &Transport{
		cfg:     f.cfg,
		mux:     f.mux,
		log:     quiet(f.cfg.Log),
		onBatch: onBatch,
		onChunk: onChunk,
		pace:    newPacer(f.cfg.SnapshotBytesPerSecond),
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.mu.conns = make(map[string]int)
	return t
}

// Validate accepts every address: the Mux listens and the Registry has the peers'
// addresses, so RaftAddress is only a label.
func (f *Factory) Validate(addr string) bool { return addr != "" }

// Transport connects a NodeHost to the peer port.
type Transport struct {
	// chunks is held for reading while a snapshot chunk is checked and stored.
	chunks sync.RWMutex

	cfg     Config
	mux     *Mux
	log     zerolog.Logger
	onBatch raftio.MessageHandler
	onChunk raftio.ChunkHandler
	pace    *pacer

	ctx    context.Context // done when Close begins
	cancel context.CancelFunc
	wg     sync.WaitGroup // serve calls and watch goroutines; Add under mu

	// acceptedOnce is set once this process and another node of this cluster have
	// accepted each other.
	acceptedOnce atomic.Bool

	mu struct {
		sync.Mutex
		closed bool
		conns  map[string]int // accepted connections by peer name
	}
}

var _ raftio.ITransport = (*Transport)(nil)

// Name returns the name that Dragonboat logs.
func (t *Transport) Name() string { return "conclave" }

// Start starts to receive Raft connections.
func (t *Transport) Start() error { return t.mux.attach(t) }

// Close closes all Raft connections, dialed and accepted, and waits until none is in
// use.
func (t *Transport) Close() error {
	t.mu.Lock()
	t.mu.closed = true
	t.mu.Unlock()
	t.mux.detach(t)
	t.cancel()
	t.wg.Wait()
	return nil
}

// enter adds a user of t, unless t is closing. The caller must call wg.Done.
func (t *Transport) enter() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.closed {
		return false
	}
	t.wg.Add(1)
	return true
}

// enroll counts an accepted connection of a peer, unless it has too many. The caller
// must call dismiss.
func (t *Transport) enroll(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.conns[name] >= maxConnsPerPeer {
		return false
	}
	t.mu.conns[name]++
	return true
}

func (t *Transport) dismiss(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.conns[name]--; t.mu.conns[name] > 0 {
		return
	}
	delete(t.mu.conns, name)
	if t.cfg.OnDisconnected != nil && !t.mu.closed {
		t.cfg.OnDisconnected(name)
	}
}

// Connected reports whether a node has a Raft connection to this one.
func (m *Mux) Connected(node string) bool {
	t := m.raft()
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.conns[node] > 0
}

// Campaign makes this node's replica of a shard campaign without waiting for its election
// timeout, as a leader does that hands over. It has no effect while no NodeHost runs.
func (m *Mux) Campaign(shard, replica uint64) { m.Succeed(shard, replica, replica, 0) }

// Succeed is Campaign on behalf of the leader of a term. Raft ignores it in a later term.
func (m *Mux) Succeed(shard, replica, leader, term uint64) {
	t := m.raft()
	if t == nil || !t.enter() {
		return
	}
	defer t.wg.Done()
	t.onBatch(pb.MessageBatch{
		DeploymentId: t.cfg.Self.ClusterID,
		BinVer:       raftio.TransportBinVersion,
		Requests:     []pb.Message{{Type: pb.TimeoutNow, ShardID: shard, From: leader, To: replica, Term: term}},
	})
}
