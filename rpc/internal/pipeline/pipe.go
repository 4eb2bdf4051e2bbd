package pipeline

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/rpc/apierror"
)

// Bounds of one stream.
const (
	// Beyond maxCalls, the stream is not read, so that further calls wait with the client. Calls that join
	// a wait queue or wait for changes do not count, so that they never hold up renewals.
	maxCalls = 16 << 10
	// maxMessageBytes bounds the answers in one message, and keptReplies those for which an idle stream keeps memory.
	maxMessageBytes = 1 << 20
	keptReplies     = 64
	// maxReaders is how many idle goroutines of a stream wait for messages, and readerLinger for how long. More are
	// started while more messages are being carried out.
	maxReaders   = 4
	readerLinger = 50 * time.Millisecond
	// drainTimeout is how long calls in progress may take when the node drains.
	drainTimeout = time.Second
)

// pipe is one open stream.
//
//	reader ─▶ message ─┬─▶ its changes   ─▶ one ProposeAll ─┬─▶ outbox ─▶ stream
//	                   ├─▶ its questions ─▶ one QueryAll   ─┤
//	                   └─▶ other calls, each by itself ─────┘
//
// Each message takes one goroutine, and one more for each further group in it. Only calls
// that wait have goroutines of their own. The goroutine that reads a message carries it out,
// while another one reads the next; the one that has answers for an idle stream sends them,
// and leaves later ones to another. So a single call stays on one goroutine, and an idle stream has only one.
type pipe struct {
	*Server
	stream Stream
	conn   *budget.Conn
	// sendAway ends the stream as a drain does.
	sendAway context.CancelCauseFunc
	// json is set if the requests and responses of the calls are JSON.
	json bool
	// life is done when the client no longer reads answers. patience, for calls that may
	// take long, is also done when the node drains.
	life, waitCtx context.Context
	die           context.CancelFunc
	// end begins the end of the stream. Only its first call counts.
	end     func(error)
	load    load
	open    openWaits
	windows sync.Map // the *window of each call that is a stream, by ID
	out     outbox
	writes  writeRun

	// turn holds a token for the goroutine that receives. over is closed when none will
	// receive again. readers is how many wait for their turn; they are reused because
	// their stacks have grown.
	turn    chan struct{}
	over    chan struct{}
	readers atomic.Int32
	// serving is how many carry out a message.
	serving atomic.Int32

	mu      sync.Mutex // orders closing before work is awaited
	closing bool
	work    sync.WaitGroup
}

// converse serves a stream in the background, until the client ends it or the node drains. Calls in progress
// are answered before a drain ends it. Then it calls ended. over is closed once no goroutine receives, which may
// be later.
func (s *Server) converse(ctx context.Context, stream Stream, json bool, ended func(over <-chan struct{}, err error)) {
	p := &pipe{Server: s, stream: stream, conn: budget.ConnOf(ctx), json: json, turn: make(chan struct{}, 1), over: make(chan struct{})}
	ctx, p.sendAway = context.WithCancelCause(ctx)
	p.life, p.die = context.WithCancel(context.WithoutCancel(ctx))
	waitCtx, cut := context.WithCancelCause(p.life)
	p.waitCtx = waitCtx
	p.turn <- struct{}{}
	p.load.init(s.Budget)
	p.out.init(s.Budget)
	conclude := func(err error) {
		p.finish(ctx, err)
		p.out.close()
		p.load.close()
		p.die()
		if p.sendAway(nil); errors.Is(err, io.EOF) {
			err = nil
		}
		ended(p.over, err)
	}
	var once sync.Once
	p.end = func(err error) { once.Do(func() { go conclude(err) }) }
	context.AfterFunc(ctx, func() {
		cut(context.Cause(ctx))
		p.end(context.Cause(ctx))
	})
	go p.read() // this reader and those that follow it end with the stream
}

// finish accepts no more calls and waits for those in progress.
func (p *pipe) finish(ctx context.Context, err error) {
	p.mu.Lock()
	p.closing = true
	p.mu.Unlock()
	done := make(chan struct{})
	go func() {
		p.work.Wait()
		close(done)
	}()
	if errors.Is(err, io.EOF) { // the caller sends no more, but waits
		select {
		case <-done:
			return
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	if errors.Is(err, apierror.ErrDraining) {
		waitCtx := time.NewTimer(drainTimeout)
		defer waitCtx.Stop()
		select {
		case <-done:
		case <-waitCtx.C:
		}
	}
	p.die()
	<-done
}

// enter begins work for the stream, which ends with work.Done. It returns false if the
// stream is ending.
func (p *pipe) enter() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closing {
		return false
	}
	p.work.Add(1)
	return true
}
