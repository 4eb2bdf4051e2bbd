package connection

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"
)

const (
	// MaxMisses is how many attempts look for another node before two presence streams share one.
	MaxMisses = 8
	// probeEvery limits the new connections to an endpoint that seems to have only the avoided node.
	probeEvery = time.Second
)

// ErrAvoided means that an endpoint has led only to the node that the caller avoids.
var ErrAvoided = errors.New("the endpoint leads to the node of the session's other presence stream")

// Route has connections to one endpoint that carry only presence streams. The endpoint may stand for several
// nodes, so it remembers which connection reaches which node.
//
// Nothing in this process closes a connection that has a stream, not even Pool.Close. There are no pings or
// keepalive probes either, because their timeouts would turn a partition into a disconnect.
type Route struct {
	pool *Pool
	url  string

	mu      sync.Mutex // protects the fields below, and those of the links
	links   []*Link
	dialing *dialing
	// misses counts the consecutive new connections that have reached the avoided node missed.
	misses int
	missed string
	dialed time.Time
}

// dialing is a connection attempt, which all callers of Take share.
type dialing struct {
	done chan struct{}
	err  error // set before done is closed
}

// Route returns a new route to a URL without connecting to it.
func (p *Pool) Route(url string) *Route {
	r := &Route{pool: p, url: url}
	context.AfterFunc(p.ctx, func() { r.update(func() {}) })
	return r
}

// Take reserves a stream on a connection that is not known to reach the node avoid. The caller sends one
// request on it, and calls Release when that has ended. If ctx ends first, connecting continues for later calls.
func (r *Route) Take(ctx context.Context, avoid string) (*Link, error) {
	if r.pool.dialer == nil { // the application's client chooses the connection
		return r.newLink(nil, r.pool.long), nil
	}
	for mayDial := true; ; {
		l, pending, err := r.reserve(avoid, mayDial)
		if pending == nil {
			return l, err
		}
		select {
		case <-pending.done:
		case <-ctx.Done():
			return nil, &Failure{Message: "timed out connecting", Err: ErrUnsent}
		}
		if mayDial = false; pending.err != nil {
			return nil, &Failure{Message: "cannot connect", Err: pending.err}
		}
	}
}

// reserve returns a link, or what to wait for, or an error.
func (r *Route) reserve(avoid string, mayDial bool) (*Link, *dialing, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	pending := r.dialing
	for _, l := range r.links {
		switch {
		case l.suspect, avoid != "" && l.node == avoid && !l.balanced, l.conn.Err() != nil:
		case l.conn.Reserve() == nil:
			l.users++
			return l, nil, nil
		case l.users > 0 && !l.settled: // HTTP/2 assumes a limit of 100 streams until the server has sent its own
			pending = l.first
		}
	}
	switch {
	case avoid == r.missed && r.misses >= MaxMisses && time.Since(r.dialed) < probeEvery:
		return nil, nil, ErrAvoided
	case pending != nil:
		return nil, pending, nil
	}
	next := &dialing{done: make(chan struct{})}
	if !mayDial || !r.pool.start(func() { r.dial(next) }) {
		return nil, nil, &Failure{Message: "no connection is usable", Err: ErrUnsent}
	}
	r.dialing, r.dialed = next, time.Now()
	return nil, next, nil
}

func (r *Route) dial(d *dialing) {
	defer close(d.done)
	conn, err := r.connect()
	r.update(func() {
		if r.dialing, d.err = nil, err; err == nil {
			r.links = append(r.links, r.newLink(conn, r.pool.authorized(&http.Client{Transport: conn})))
		}
	})
}

func (r *Route) connect() (*http.ClientConn, error) {
	u, err := url.Parse(r.url)
	if err != nil {
		return nil, err
	}
	transport := r.pool.newHTTP2()
	if transport.HTTP2 = nil; r.pool.versionAt(r.url).onlyHTTP1(r.pool.ctx) {
		transport = r.pool.newHTTP1(0)
		transport.DisableKeepAlives = true // rule 3 of presence streams
	}
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	return transport.NewClientConn(context.WithValue(r.pool.ctx, noKeepAlive{}, true), u.Scheme, net.JoinHostPort(u.Hostname(), port))
}

// update makes a change, and then closes the connections that are unused and of no further use.
func (r *Route) update(change func()) {
	var useless []*Link
	r.mu.Lock()
	change()
	r.links = slices.DeleteFunc(r.links, func(l *Link) bool {
		drop := l.users == 0 && (l.suspect || l.surplus || l.conn.Err() != nil || r.pool.ctx.Err() != nil)
		if drop {
			useless = append(useless, l)
		}
		return drop
	})
	r.mu.Unlock()
	for _, l := range useless {
		_ = l.conn.Close() // it has no streams
	}
}
