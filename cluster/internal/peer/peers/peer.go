package peers

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

// StatusTimeout is how long a node may take to return its status.
const StatusTimeout = time.Second

// Peer is another node of the cluster. It is safe for concurrent use.
type Peer struct {
	name   string
	client *Client
	pool   *Pool
	calls  *forwardStreams
	// uptime is that of the node's last status, in milliseconds. disturbed holds a token after a status
	// that failed or may have come from another process.
	uptime    atomic.Int64
	disturbed chan struct{}
	roundTrip atomic.Int64
	// idleReads has the open streams that no read uses.
	idleReads chan *readStream
	// stop ends running, and with it the goroutines and streams of this peer.
	running context.Context
	stop    context.CancelFunc

	clients atomic.Pointer[clients]
	clocks  atomic.Pointer[ClockReading]
}

// clients call a node at one URL.
type clients struct {
	url      string
	peer     peerv1connect.PeerServiceClient
	replicas peerv1connect.ReplicaServiceClient
}

// Name returns the node's name.
func (p *Peer) Name() string { return p.name }

// URL returns the node's current peer URL.
func (p *Peer) URL() string { return p.clients.Load().url }

// setURL is called with the pool's lock held.
func (p *Peer) setURL(url string) {
	if known := p.clients.Load(); known == nil || known.url != url {
		p.clients.Store(&clients{url, p.client.service(url), p.client.Replicas(url)})
	}
}

// service returns a client for the peer's current address.
func (p *Peer) service() peerv1connect.PeerServiceClient { return p.clients.Load().peer }

// Proposal is an encoded command that is forwarded.
type Proposal struct {
	Command []byte
	// Repeatable is set if the command is idempotent: it has a request ID, or is a poll or a plain renewal.
	Repeatable bool
	// Pause is how long after the previous message it may wait for other commands.
	Pause time.Duration
}

// Forwarded is the outcomes of commands that were forwarded together.
type Forwarded struct{ group *forwardGroup }

// Outcome returns the outcome of the i-th command. After leader.ErrNotApplied, api.ErrOverloaded
// and api.ErrNoSpace, the command was certainly not applied.
func (f Forwarded) Outcome(i int) (*logv1.Result, error) {
	return f.group.calls[i].result, f.group.calls[i].err
}

// Term returns the term in which the peer led, 0 if it did not report one.
func (f Forwarded) Term() uint64 { return f.group.term }

// Forward has the peer propose commands, and waits until all have an outcome. Closing lost ends
// the wait as ctx does, but only for repeatable commands. An error applies to all commands.
func (p *Peer) Forward(ctx context.Context, shard uint64, proposals []Proposal, lost <-chan struct{}) (Forwarded, error) {
	stream, done := p.calls.choose(proposals)
	defer done()
	group, err := stream.propose(ctx, shard, proposals, lost)
	return Forwarded{group}, err
}

// Status returns the node's status, and records it in the pool.
func (p *Peer) Status(ctx context.Context, req *peerv1.StatusRequest) (*peerv1.StatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, StatusTimeout)
	defer cancel()
	asked := time.Now()
	response, err := p.service().Status(ctx, req)
	if uptime := response.GetUptimeMs(); p.uptime.Swap(uptime) >= uptime { // 0 after an error
		select {
		case p.disturbed <- struct{}{}:
		default:
		}
	}
	if err != nil {
		return nil, err
	}
	p.clocks.Store(readClocks(asked, response.GetClocks()))
	p.pool.record(p, NodeStatus{p.name, response, asked})
	return response, nil
}

// Disturbed receives a value when the node has failed to return its status, or may have restarted. It
// is for one receiver.
func (p *Peer) Disturbed() <-chan struct{} { return p.disturbed }

// Reclaim has the node defragment if it is low on disk space, and waits until it has.
func (p *Peer) Reclaim(ctx context.Context) error {
	_, err := p.service().Status(ctx, &peerv1.StatusRequest{Reclaim: true})
	return err
}

// Hash returns the hash of the node's replica of a shard at a log index.
func (p *Peer) Hash(ctx context.Context, shard, index uint64, background bool) (string, error) {
	response, err := p.service().Hash(ctx, &peerv1.HashRequest{ShardId: shard, Index: index, Background: background})
	if err == nil && !response.GetReady() {
		err = replica.ErrHashUnknown
	}
	return response.GetHash(), err
}

// TransferLeader asks the node to transfer its leadership of a shard to a replica. With balance, a
// leader that is pinned or new rejects that.
func (p *Peer) TransferLeader(ctx context.Context, shard, to uint64, balance bool) error {
	_, err := p.service().TransferLeader(ctx, &peerv1.TransferLeaderRequest{ShardId: shard, ToReplicaId: to, Balance: balance})
	return err
}

// Replicas returns a client for the node's replicas.
func (p *Peer) Replicas() peerv1connect.ReplicaServiceClient { return p.clients.Load().replicas }
