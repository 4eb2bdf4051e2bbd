package connection

import (
	"net/http"
	"sync"
	"sync/atomic"
)

// maxReplaced is how many replaced transports are kept in order to close their connections early.
const maxReplaced = 8

// transport has HTTP connections that can be replaced, because one of them has gone silent.
type transport struct {
	current atomic.Pointer[http.Transport]
	create  func() *http.Transport

	mu       sync.Mutex // protects replaced
	replaced []*http.Transport
}

// replaceable returns a client whose connections can be replaced.
func (p *Pool) replaceable(create func() *http.Transport) *http.Client {
	t := &transport{create: create}
	t.current.Store(create())
	return p.authorized(&http.Client{Transport: t})
}

// replace sends a client's later requests over new connections, unless the application makes those. Open requests continue.
func replace(client *http.Client) {
	t, own := client.Transport.(withToken).RoundTripper.(*transport)
	if !own {
		return
	}
	t.mu.Lock()
	t.replaced = append(t.replaced[max(0, len(t.replaced)-maxReplaced+1):], t.current.Swap(t.create()))
	t.mu.Unlock()
	t.CloseIdleConnections()
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	return t.current.Load().RoundTrip(req)
}

// CloseIdleConnections is called by http.Client.CloseIdleConnections.
func (t *transport) CloseIdleConnections() {
	t.current.Load().CloseIdleConnections()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, old := range t.replaced {
		old.CloseIdleConnections()
	}
}
