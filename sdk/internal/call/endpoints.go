package call

import (
	"context"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/sdk/internal/connection"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// Endpoints are the nodes that a client knows. All calls go to the current one
// while it answers; then the next becomes current. If a node does not lead, the
// leader becomes current.
type Endpoints struct {
	Nodes   []*Node
	Current atomic.Int64
	// direct is a hinted node that gets the calls instead of the current one until it fails; nil if
	// there is none.
	direct atomic.Pointer[Node]
	// followed is when follow last changed current, in Unix nanoseconds.
	followed atomic.Int64
}

// followPause is the least time between two changes to a leader: the namespaces
// that a client uses may have different ones.
const followPause = time.Second

// avoidFailedFor is how long a configured node is not followed after a failure: it may lead, yet be
// unreachable from here or about to stop.
const avoidFailedFor = 30 * time.Second

// newEndpoints starts at a random node, so that clients with the same list spread
// over the nodes.
func newEndpoints(urls []string, dial func(url string) *Node) *Endpoints {
	e := &Endpoints{}
	for _, u := range urls {
		e.Nodes = append(e.Nodes, dial(u))
	}
	e.Current.Store(rand.Int64N(int64(len(e.Nodes))))
	return e
}

// Pick returns the node to try now.
func (e *Endpoints) Pick() *Node {
	if direct := e.direct.Load(); direct != nil {
		return direct
	}
	return e.configured()
}

// configured is Pick among the configured endpoints.
func (e *Endpoints) configured() *Node {
	return e.Nodes[e.Current.Load()]
}

// After returns the node to try beside one that has not responded yet. It may be the same.
func (e *Endpoints) After(slow *Node) *Node {
	if slow.hinted {
		return e.configured()
	}
	return e.Nodes[(slices.Index(e.Nodes, slow)+1)%len(e.Nodes)]
}

// alone reports whether there is no node to fail over to.
func (e *Endpoints) alone() bool { return len(e.Nodes) == 1 && e.direct.Load() == nil }

// Attach picks the node for a stream or a wait. It returns a copy of ctx that is
// also canceled when the client fails over from that node; the caller must call
// stop.
func (e *Endpoints) Attach(ctx context.Context) (at *Node, attached context.Context, stop func()) {
	for {
		at = e.Pick()
		attached, stop = at.Attach(ctx)
		if e.Pick() == at {
			return at, attached, stop
		}
		stop() // the client has just failed over
	}
}

// FailOver makes the next node current, unless another caller has done so. What
// is attached to the failed node moves, too. follow moves nothing: a node that
// does not lead ends its own streams when it has had no leader for long, and
// pings find out when it is gone.
func (e *Endpoints) FailOver(failed *Node) {
	if failed.hinted {
		failed.avoid(AvoidHintFor)
		if e.direct.CompareAndSwap(failed, nil) {
			failed.evictAll()
		}
		return
	}
	i := int64(slices.Index(e.Nodes, failed))
	if i < 0 {
		return
	}
	failed.avoid(avoidFailedFor)
	if len(e.Nodes) > 1 && e.Current.CompareAndSwap(i, (i+1)%int64(len(e.Nodes))) {
		failed.evictAll()
	}
}

// doubtFor is how long calls may end without any answer before the client fails
// over.
const doubtFor = time.Second

// doubt notes that the context of a call ended before the node answered. One such
// call proves nothing, but if all contexts are short, no other sign may come.
func (e *Endpoints) doubt(at *Node) {
	now := time.Now().UnixNano()
	if !at.silent.CompareAndSwap(0, now) && now-at.silent.Load() >= int64(doubtFor) {
		at.silent.Store(0)
		e.FailOver(at)
	}
}

// follow makes the leader current if the node in use names it, unless it has failed
// recently. What is attached to a node stays: a node that does not lead serves waits
// and watches just as well. It returns true if it would have followed, but the leader
// is not configured.
func (e *Endpoints) follow(at *Node, leader []string) (unknown bool) {
	i := e.Current.Load()
	now, last := time.Now().UnixNano(), e.followed.Load()
	if at != e.Pick() || now-last < int64(followPause) || !e.followed.CompareAndSwap(last, now) {
		return false
	}
	unknown = true
	for _, url := range leader {
		n := e.find(url)
		if n == nil {
			continue
		}
		if !n.avoided() {
			e.Current.CompareAndSwap(i, int64(slices.Index(e.Nodes, n)))
			e.direct.Store(nil)
			return false
		}
		unknown = false
	}
	return unknown
}

// find returns the node with that URL, or nil.
func (e *Endpoints) find(url string) *Node {
	for _, n := range e.Nodes {
		if n.URL == url {
			return n
		}
	}
	return nil
}

// parseEndpoint parses http://HOST:PORT, https://HOST:PORT, unix://PATH or HOST:PORT, which has
// the given scheme.
func parseEndpoint(errs fault.Builder, raw, scheme string) (string, error) {
	text := strings.TrimSpace(raw)
	if connection.IsSocket(text) {
		return text, nil
	}
	if text != "" && !strings.Contains(text, "://") {
		text = scheme + "://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || (u.Scheme != "http" && u.Scheme != "https") ||
		strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return "", errs.Invalidf("endpoint %q is not a URL such as http://127.0.0.1:7400", raw)
	}
	return u.Scheme + "://" + u.Host, nil
}

// ParseEndpoints returns the distinct URLs of a list of endpoints.
func ParseEndpoints(errs fault.Builder, raw []string, scheme string) ([]string, error) {
	if len(raw) == 0 {
		return nil, errs.Invalidf("no endpoints; specify one such as http://127.0.0.1:7400")
	}
	var urls []string
	for _, r := range raw {
		u, err := parseEndpoint(errs, r, scheme)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(urls, u) {
			urls = append(urls, u)
		}
	}
	return urls, nil
}
