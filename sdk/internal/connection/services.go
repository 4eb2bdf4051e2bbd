package connection

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/net/wire"
)

// Services has the calls of a node: streams as methods, unary calls through Call.
type Services struct {
	pipeline atomic.Pointer[pipeline] // for unary calls; nil if each is a separate request

	http  *http.Client
	url   string
	unary sync.Map // the client for each unary procedure, by number
}

func newServices(client *http.Client, url string) *Services {
	return &Services{http: client, url: strings.TrimRight(url, "/")}
}

// Queued returns the number of calls that wait to be sent.
func (s *Services) Queued() int {
	p := s.pipeline.Load()
	if p == nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue)
}

// Call makes one attempt of a unary call. repeats means that the call takes effect again if it is
// sent again.
func Call[Req, Res procedures.Message](ctx context.Context, timeout time.Duration, s *Services, m procedures.Procedure[Req, Res], repeats bool, req Req) (Res, error) {
	if s.pipeline.Load() != nil {
		return piped(&boundedContext{Context: ctx, until: time.Now().Add(timeout)}, s, m, repeats, req)
	}
	return CallAlone(ctx, timeout, s, m, req)
}

// CallAlone makes one attempt of a unary call as a separate request.
func CallAlone[Req, Res procedures.Message](ctx context.Context, timeout time.Duration, s *Services, m procedures.Procedure[Req, Res], req Req) (Res, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return alone(ctx, s, m, req)
}

// piped makes a call through the node's pipeline, or as a separate request where
// that does not work.
func piped[Req, Res procedures.Message](ctx context.Context, s *Services, m procedures.Procedure[Req, Res], repeats bool, req Req) (none Res, _ error) {
	res := wire.New(none)
	p := s.current()
	err := p.call(ctx, m.Number, repeats, req, res)
	p.closeIfDrained()
	if unauthenticated(err) {
		if p.reject(); s.current() != p { // the client already has a newer token
			return piped(ctx, s, m, repeats, req)
		}
	}
	if errors.Is(err, errAlone) {
		ctx, cancel := watched(ctx)
		defer cancel()
		return alone(ctx, s, m, req)
	}
	if err != nil {
		return none, err
	}
	return res, nil
}

// alone makes a call as a separate request.
func alone[Req, Res procedures.Message](ctx context.Context, s *Services, m procedures.Procedure[Req, Res], req Req) (Res, error) {
	client, ok := s.unary.Load(m.Number)
	if !ok {
		client, _ = s.unary.LoadOrStore(m.Number, wire.NewClient[Req, Res](s.http, s.url+m.Path, clientOptions()...))
	}
	return client.(wire.Client[Req, Res]).Call(ctx, req)
}
