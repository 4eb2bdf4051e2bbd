package connection

import "net/http"

// SetToken sets the token for all requests and streams that are opened from now on.
func (p *Pool) SetToken(token string) { p.token.Store(&token) }

// Token returns the token. It must have been set.
func (p *Pool) Token() string { return *p.token.Load() }

// authorize adds the token to the header of a request.
func (p *Pool) authorize(header http.Header) {
	if token := p.token.Load(); token != nil {
		header.Set("Authorization", "Bearer "+*token)
	}
}

// authorized returns a client whose requests have the pool's token, and the right host.
func (p *Pool) authorized(client *http.Client) *http.Client {
	own := *client
	if own.Transport == nil {
		own.Transport = http.DefaultTransport
	}
	own.Transport = withToken{own.Transport, p}
	return &own
}

type withToken struct {
	http.RoundTripper
	pool *Pool
}

// RoundTrip implements http.RoundTripper.
func (t withToken) RoundTrip(req *http.Request) (*http.Response, error) {
	own := *req
	nameHost(&own)
	if t.pool.token.Load() != nil && req.Response == nil { // a redirect may lead to anybody
		own.Header = req.Header.Clone()
		t.pool.authorize(own.Header)
	}
	return t.RoundTripper.RoundTrip(&own)
}

// CloseIdleConnections closes those of the transport below.
func (t withToken) CloseIdleConnections() {
	if below, ok := t.RoundTripper.(interface{ CloseIdleConnections() }); ok {
		below.CloseIdleConnections()
	}
}
