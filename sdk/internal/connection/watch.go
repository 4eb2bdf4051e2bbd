package connection

import (
	"context"
	"errors"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Watch is one watch at one node, over the shared stream or, where that does not
// work, over its own.
type Watch[News any] struct {
	ctx      context.Context
	services *Services
	decode   func(*conclavev1.WatchResponse) *News
	req      *conclavev1.WatchRequest
	shared   *sharedWatch[News]                     // either this
	own      wire.Stream[*conclavev1.WatchResponse] // or this is set

	news *News
	err  error
}

// Open starts a watch, which ends with ctx. It uses s if the watch needs its own
// stream.
func (p *Watches[News]) Open(ctx context.Context, s *Services, req *conclavev1.WatchRequest) (*Watch[News], error) {
	w := &Watch[News]{ctx: ctx, services: s, decode: p.decode, req: req}
	if w.shared = p.open(req); w.shared != nil {
		context.AfterFunc(ctx, w.shared.close)
		return w, nil
	}
	return w, w.openOwn()
}

func (w *Watch[News]) openOwn() (err error) {
	w.shared = nil
	w.own, err = w.services.Watch(w.ctx, w.req)
	return err
}

// Receive waits for the next message. It returns false when the watch has ended.
func (w *Watch[News]) Receive() bool {
	if w.shared != nil {
		w.news, w.err = w.shared.next(w.ctx)
		if !errors.Is(w.err, errAlone) {
			return w.err == nil
		}
		if w.err = w.openOwn(); w.err != nil {
			return false
		}
	}
	if !w.own.Receive() {
		w.err = w.own.Err()
		return false
	}
	w.news = w.decode(w.own.Msg())
	return true
}

// Msg returns the last message that Receive waited for.
func (w *Watch[News]) Msg() *News { return w.news }

// Err returns the reason why the watch ended.
func (w *Watch[News]) Err() error { return w.err }
