package connection

import (
	"context"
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
	pipeline *atomic.Pointer[pipeline] // for unary calls; has nil if each is a separate request

	http    *http.Client
	url     string
	version *version // nil unless the calls stay open
	unary   sync.Map // the client for each unary procedure, by number
}

func newServices(client *http.Client, url string) *Services {
	return &Services{pipeline: new(atomic.Pointer[pipeline]), http: client, url: strings.TrimRight(url, "/")}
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
	if s.pipeline.Load() == nil {
		return CallAlone(ctx, timeout, s, m, req)
	}
	bounded := &boundedContext{Context: ctx, until: time.Now().Add(timeout)}
	if res, err := piped(bounded, s, m, repeats, req); err != errAlone {
		return res, err
	}
	return CallAlone(ctx, time.Until(bounded.until), s, m, req)
}

// CallAlone makes one attempt of a unary call as a separate request.
func CallAlone[Req, Res procedures.Message](ctx context.Context, timeout time.Duration, s *Services, m procedures.Procedure[Req, Res], req Req) (Res, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	client, ok := s.unary.Load(m.Number)
	if !ok {
		client, _ = s.unary.LoadOrStore(m.Number, wire.NewClient[Req, Res](s.http, s.url+m.Path, clientOptions()...))
	}
	return client.(wire.Client[Req, Res]).Call(ctx, req)
}

// piped makes a call through the node's pipeline. errAlone means that it
// must be a separate request.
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
	if err != nil {
		return none, err
	}
	return res, nil
}
