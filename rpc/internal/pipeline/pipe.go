package pipeline

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/rpc/apierror"
)

// Bounds of one stream. Beyond the first two, the stream is not read, so that further calls
// wait with the client.
const (
	maxCalls = 16 << 10
	maxBytes = 64 << 20
	// maxWaits bounds the calls that join a wait queue or wait for changes. They do not count
	// above, so that they never hold up renewals.
	maxWaits = 128 << 10
	// maxReplyBytes bounds the unread answers of a client, maxMessageBytes those in one
	// message.
	maxReplyBytes   = 64 << 20
	maxMessageBytes = 1 << 20
	// maxReaders is how many idle goroutines of a stream wait for messages. More are
	// started while more messages are being carried out.
	maxReaders = 4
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
// and leaves later ones to the writer. So a single call stays on one goroutine.
type pipe struct {
	*Server
	stream Stream
	// sendAway ends the stream as a drain does.
	sendAway context.CancelCauseFunc
	// json is set if the requests and responses of the calls are JSON.
	json bool
	// life is done when the client no longer reads answers. patience, for calls that may
	// take long, is also done when the node drains.
	life, waitCtx context.Context
	load          load
	open          openWaits
	windows       sync.Map // the *window of each call that is a stream, by ID
	// waitCount is the number of waiting calls.
	waitCount atomic.Int64
	out       outbox

	// turn holds a token for the goroutine that receives. over is closed when none will
	// receive again. readers is how many wait for their turn; they are reused because
	// their stacks have grown.
	turn    chan struct{}
	over    chan struct{}
	readers atomic.Int32

	mu      sync.Mutex // orders closing before work is awaited
	closing bool
	work    sync.WaitGroup
}

// converse serves a stream until the client ends it or the node drains. Calls in progress
// are answered before a drain ends it. over is closed once no goroutine receives, which may
// be later.
func (s *Server) converse(ctx context.Context, stream Stream, json bool) (over <-chan struct{}, err error) {
	ctx, sendAway := context.WithCancelCause(ctx)
	defer sendAway(nil)
	life, die := context.WithCancel(context.WithoutCancel(ctx))
	defer die()
	waitCtx, cut := context.WithCancelCause(life)
	defer context.AfterFunc(ctx, func() { cut(context.Cause(ctx)) })()
	p := &pipe{
		Server: s, stream: stream, json: json, life: life, waitCtx: waitCtx, sendAway: sendAway,
		turn: make(chan struct{}, 1), over: make(chan struct{}),
	}
	p.turn <- struct{}{}
	p.load.init(s.Calls)
	p.out.init()
	var writing sync.WaitGroup
	writing.Go(func() {
		p.write()
		die() // nobody hears what becomes of the calls
	})
	read := make(chan error, 1)
	go p.read(read) // this reader and those that follow it end with the stream

	select {
	case err = <-read:
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-life.Done(): // nothing can be sent any more
		err = context.Canceled
	}
	p.finish(ctx, die, err)
	p.out.close()
	writing.Wait()
	p.load.close()
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return p.over, err
}

// finish accepts no more calls and waits for those in progress.
func (p *pipe) finish(ctx context.Context, die context.CancelFunc, err error) {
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
	die()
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
