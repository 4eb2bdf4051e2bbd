package connection

import "net/http"

// Link is one connection of a Route.
type Link struct {
	*Services
	route *Route
	conn  *http.ClientConn // nil with the application's HTTP client
	// first is done, and settled is set, once a request has a result.
	first   *dialing
	settled bool

	users int
	node  string // that responded last
	// balanced is set if several nodes have responded: a proxy routes each request separately.
	balanced bool
	// suspect is set from a failure until the next message. The link gets no new streams meanwhile.
	suspect bool
	// surplus is set if it has only ever reached an avoided node.
	surplus bool
}

func (r *Route) newLink(conn *http.ClientConn, client *http.Client) *Link {
	return &Link{Services: newServices(client, r.url), route: r, conn: conn, first: &dialing{done: make(chan struct{})}}
}

// Attached records that a node has confirmed a stream, or sent a heartbeat.
func (l *Link) Attached(node string) {
	r := l.route
	r.mu.Lock()
	defer r.mu.Unlock()
	if l.node == "" && node != r.missed {
		r.misses = 0
	}
	l.surplus = false
	l.reached(node)
}

// Avoided records that a request has reached the node that it was to avoid.
func (l *Link) Avoided(node string) {
	r := l.route
	r.mu.Lock()
	defer r.mu.Unlock()
	if l.node == "" {
		if node != r.missed {
			r.missed, r.misses = node, 0
		}
		r.misses++
		l.surplus = true
	}
	l.reached(node)
}

// Suspect records that the connection or its node has failed, or is silent. Its streams stay open.
func (l *Link) Suspect() {
	l.route.mu.Lock()
	defer l.route.mu.Unlock()
	l.suspect = true
}

// Release ends the use that Take began.
func (l *Link) Release() {
	l.route.update(func() {
		l.users--
		l.settle()
	})
}

func (l *Link) reached(node string) {
	l.balanced = l.balanced || l.node != "" && l.node != node
	l.node, l.suspect = node, false
	l.settle()
}

func (l *Link) settle() {
	if !l.settled {
		l.settled = true
		close(l.first.done)
	}
}

// Unreserve frees the stream that Take reserved, if the caller sends no request.
func (l *Link) Unreserve() {
	if l.conn != nil {
		l.conn.Release()
	}
}
