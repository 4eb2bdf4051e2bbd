package connection

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Watch is one watch at one node, over the shared stream or, where that does not
// work, over its own.
type Watch[Update any] struct {
	ctx      context.Context
	services *Services
	decode   func(*conclavev1.WatchResponse) *Update
	req      *conclavev1.WatchRequest
	shared   *sharedWatch[Update]                   // either this
	own      wire.Stream[*conclavev1.WatchResponse] // or this is set

	// silence ends its own stream if a node sends no progress. Over HTTP/1.1, no ping would notice.
	silence *time.Timer

	update *Update
	err    error
}

// Open starts a watch, which ends with ctx. It uses s if the watch needs its own
// stream.
func (p *Watches[Update]) Open(ctx context.Context, s *Services, req *conclavev1.WatchRequest) (*Watch[Update], error) {
	w := &Watch[Update]{ctx: ctx, services: s, decode: p.decode, req: req}
	if w.shared = p.open(req); w.shared != nil {
		context.AfterFunc(ctx, w.shared.close)
		return w, nil
	}
	return w, w.openOwn()
}

func (w *Watch[Update]) openOwn() (err error) {
	w.shared = nil
	ctx, cancel := context.WithCancel(w.ctx)
	w.silence = time.AfterFunc(w.maxSilence(), cancel)
	defer w.silence.Stop()
	w.own, err = w.services.Watch(ctx, w.req)
	return err
}

func (w *Watch[Update]) maxSilence() time.Duration {
	return max(3*w.req.GetProgressEvery().AsDuration(), pingAfter+pingWait)
}

// Receive waits for the next message. It returns false when the watch has ended.
func (w *Watch[Update]) Receive() bool {
	if w.shared != nil {
		w.update, w.err = w.shared.next(w.ctx)
		if !errors.Is(w.err, errAlone) {
			return w.err == nil
		}
		if w.err = w.openOwn(); w.err != nil {
			return false
		}
	}
	w.silence.Reset(w.maxSilence())
	defer w.silence.Stop()
	if !w.own.Receive() {
		w.err = w.own.Err()
		return false
	}
	w.update = w.decode(w.own.Msg())
	return true
}

// Msg returns the last message that Receive waited for.
func (w *Watch[Update]) Msg() *Update { return w.update }

// Err returns the reason why the watch ended.
func (w *Watch[Update]) Err() error { return w.err }
