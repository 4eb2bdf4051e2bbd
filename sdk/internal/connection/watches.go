package connection

import (
	"context"
	"sync"
	"time"

	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

// Watches carries the watches of keys at a node over one stream, so that changes
// for several of them are sent and decoded once. Its stream is opened and closed
// like that of a pipeline; if it breaks, all watches fail, and their callers open
// them again.
type Watches[Update any] struct {
	decode func(*conclavev1.WatchResponse) *Update
	led    func(urls []string)
	client conclavev1connect.PipelineServiceClient
	owner  *Pool
	wake   chan struct{} // holds a token when there may be something to send

	mu      sync.Mutex // protects the fields below
	running bool
	closed  bool
	unary   time.Time               // until when watches have their own streams
	end     context.CancelCauseFunc // ends the latest stream; nil before the first
	lastID  uint64
	queue   []*conclavev1.WatchCall
	watches map[uint64]*sharedWatch[Update]
}

// maxWatchCalls limits a message to less than 4 MiB even if all calls have long
// keys.
const maxWatchCalls = 256

type watchManyStream = connect.BidiStreamForClientSimple[conclavev1.WatchManyRequest, conclavev1.WatchManyResponse]

// NewWatches returns the watches of a node. decode converts a message once for
// all watches that share it. led is as in Pool.Quick.
func NewWatches[Update any](p *Pool, url string, decode func(*conclavev1.WatchResponse) *Update, led func(urls []string)) *Watches[Update] {
	return &Watches[Update]{decode: decode, led: led, client: newPipelineClient(p.long, url), owner: p, closed: p.cfg.Alone, wake: make(chan struct{}, 1), watches: make(map[uint64]*sharedWatch[Update])}
}

// open starts a watch. It returns nil if the watch needs its own stream.
func (p *Watches[Update]) open(req *conclavev1.WatchRequest) *sharedWatch[Update] {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || !p.unary.IsZero() && time.Now().Before(p.unary) {
		return nil
	}
	if !p.running {
		if p.running = p.owner.start(p.run); !p.running {
			return nil
		}
	}
	p.lastID++
	w := &sharedWatch[Update]{pipe: p, id: p.lastID, wake: make(chan struct{}, 1)}
	p.watches[w.id] = w
	p.sendLocked(&conclavev1.WatchCall{WatchId: w.id, Watch: req})
	return w
}

// errReconnect ends the watches of a stream that may be silent.
var errReconnect = &Failure{Message: "the connection was replaced", Err: ErrUnsent}

// Reconnect ends the shared stream. Its watches fail, and their callers open them again.
func (p *Watches[Update]) Reconnect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.end != nil {
		p.end(errReconnect)
	}
}

// cancel ends a watch.
func (p *Watches[Update]) cancel(id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.watches[id] != nil {
		delete(p.watches, id)
		p.sendLocked(&conclavev1.WatchCall{WatchId: id, Cancel: true})
	}
}

// send sends a call for a watch, if that is still open.
func (p *Watches[Update]) send(call *conclavev1.WatchCall) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.watches[call.GetWatchId()] != nil {
		p.sendLocked(call)
	}
}

func (p *Watches[Update]) sendLocked(call *conclavev1.WatchCall) {
	p.queue = append(p.queue, call)
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// run keeps a stream open while there are watches, until the pool closes.
func (p *Watches[Update]) run() {
	for {
		select {
		case <-p.wake:
		case <-p.owner.ctx.Done():
			p.mu.Lock()
			p.closed = true
			p.mu.Unlock()
			p.fail(context.Cause(p.owner.ctx))
			return
		}
		if p.wanted() {
			p.converse()
		}
	}
}

// wanted reports whether there are watches, which is when a stream is needed.
func (p *Watches[Update]) wanted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.watches) == 0 {
		p.queue = nil
	}
	return len(p.watches) > 0
}

// fail ends all watches.
func (p *Watches[Update]) fail(err error) {
	if p.owner.ctx.Err() != nil {
		err = context.Cause(p.owner.ctx)
	}
	p.mu.Lock()
	over := p.watches
	p.watches, p.queue = make(map[uint64]*sharedWatch[Update]), nil
	p.mu.Unlock()
	for _, w := range over {
		w.put(nil, err)
	}
}
