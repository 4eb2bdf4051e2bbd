package connection

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

const (
	// A node that does not greet within the dial timeout, or does not know the
	// pipeline, gets separate requests for unaryFor.
	unaryFor = time.Minute

	// Larger requests are sent separately, so that no call waits behind them.
	maxPipedRequest = 128 << 10
	// lastWords is how long to wait for answers when nothing more can be sent:
	// they may have arrived before the stream ended.
	lastWords = time.Second

	// The limits of one message.
	maxPipedCalls = 4096
	maxPipedBytes = 512 << 10
)

// pipeline carries unary calls to a node over one stream. Calls that are made
// while a message is being sent go together in the next one; there are no
// timers. A call that finds the stream idle is sent by its caller, others by the
// pipeline's goroutine. It opens the stream with the first call, and again with
// the first one after it broke.
//
//	        first call             greeting
//	closed ───────────▶ opening ───────────────▶ open
//	  ▲                    │                       │
//	  │                    ├─ node cannot be reached, or stops: its calls fail
//	  │                    └─ no greeting: unary for a minute
//	  └── the stream broke: what was sent has an unknown fate ◀──┘
//
// A call whose stream broke fails like one without an answer; callers send it
// again, with its request id.
type pipeline struct {
	client conclavev1connect.PipelineServiceClient
	http   *http.Client // of client
	owner  *Pool
	// upgrade connects without HTTP/2. It is nil if the user's client makes all
	// connections.
	upgrade func(context.Context) (*wire.Conn, error)
	// led is called with the URLs of the leader when the node names another one;
	// may be nil.
	led func(urls []string)
	// renews is set if it carries the renewals of sessions.
	renews bool

	// free has finished calls for reuse. Clients do not share them, because
	// channels must not leave the bubble of a synctest.
	free sync.Pool

	// wake holds a token when there may be something to send.
	wake chan struct{}

	// identity is that of the latest stream, and nil before the first. retired is set when
	// another pipeline has replaced this one.
	identity atomic.Pointer[identity]
	retired  atomic.Bool
	// opened is set once a node has greeted this pipeline, or one that it has replaced.
	opened atomic.Bool

	mu      sync.Mutex // protects the fields below
	running bool
	stop    context.CancelFunc // ends run
	closed  bool
	unary   time.Time // until when calls are separate requests
	lastID  uint64
	queue   []*pipedCall
	sent    map[uint64]*pipedCall
	cancels []uint64
	acks    []*conclavev1.Call // of the messages of streams
	open    *conversation      // nil if there is no stream
}

// conversation is one open stream. Its fields are protected by pipeline.mu,
// except for request, which belongs to the sender.
type conversation struct {
	carrier carrier
	ctx     context.Context // done when the stream ends
	request conclavev1.PipelineRequest
	// sending is set while somebody sends, and stays set if that fails, which
	// closes lost. unheard is the number of messages sent since the last answer.
	sending bool
	lost    chan struct{}
	unheard int
	pings   pings
	// unread is the size of the unanswered requests, which the node may not have
	// read; forgotten has the sizes of those that were given up.
	unread    int
	forgotten map[uint64]int

	turns turns
	ended []*pipedCall // for who receives
}

type pipelineStream = connect.BidiStreamForClientSimple[conclavev1.PipelineRequest, conclavev1.PipelineResponse]

func newPipeline(client conclavev1connect.PipelineServiceClient, owner *Pool) *pipeline {
	return &pipeline{client: client, owner: owner, wake: make(chan struct{}, 1), sent: make(map[uint64]*pipedCall)}
}

// enqueue adds a call. It returns false if the call must be a separate request. If it returns a
// conversation, the caller must receive from it.
func (p *pipeline) enqueue(c *pipedCall) (own *conversation, ok bool) {
	p.mu.Lock()
	if p.closed || !p.unary.IsZero() && time.Now().Before(p.unary) {
		p.mu.Unlock()
		return nil, false
	}
	if !p.running {
		ctx, stop := context.WithCancel(p.owner.ctx)
		p.stop = stop
		if p.running = p.owner.start(func() { p.run(ctx) }); !p.running {
			p.mu.Unlock()
			return nil, false
		}
	}
	p.lastID++
	c.wire.CallId = p.lastID
	p.queue = append(p.queue, c)
	first := len(p.queue) == 1
	idle := p.idleLocked(c)
	if idle != nil && c.stream != nil {
		idle.turns.recallLocked()
	} else if idle != nil && idle.turns.takeLocked() {
		own = idle
	}
	p.mu.Unlock()
	switch {
	case idle != nil:
		p.sendFor(idle)
	case first:
		p.signal()
	}
	return own, true
}

func (p *pipeline) signal() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// run keeps a stream open while there are calls, until ctx is done.
func (p *pipeline) run(ctx context.Context) {
	for {
		select {
		case <-p.wake:
		case <-ctx.Done():
			p.mu.Lock()
			p.closed = true
			p.mu.Unlock()
			p.fail(context.Cause(ctx), context.Cause(ctx))
			return
		}
		p.converse(ctx)
	}
}

// converse opens a stream and sends the queued calls until it breaks.
func (p *pipeline) converse(ctx context.Context) {
	p.identity.Store(&identity{token: p.owner.token.Load()})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	carrier, err := p.openCarrier(ctx)
	if err != nil {
		p.unopened(err)
		return
	}
	greeted, ended := make(chan struct{}), make(chan error, 1)
	conv := &conversation{carrier: carrier, ctx: ctx, lost: make(chan struct{}), forgotten: make(map[uint64]int)}
	conv.turns.taken, conv.turns.back = true, make(chan struct{}, 1)
	if own, ok := carrier.(upgraded); ok {
		conv.turns.conn = own.conn
	}
	go func() {
		ended <- p.receive(conv, greeted)
		cancel() // ends send
	}()
	timeout := time.NewTimer(p.owner.cfg.DialTimeout)
	defer timeout.Stop()
	select {
	case <-greeted:
	case <-ctx.Done():
	case <-timeout.C:
	}
	fate := p.unopened
	select {
	case <-greeted:
		p.opened.Store(true)
		p.send(ctx, conv)
		fate = p.broken
		timeout.Reset(lastWords)
		select {
		case <-ctx.Done():
		case <-timeout.C:
		}
	default:
	}
	cancel()
	carrier.end()
	err = <-ended
	carrier.close()
	if conv.pings.timedOut.Load() {
		err = errNoPong
	}
	fate(err)
}
