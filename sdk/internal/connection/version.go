package connection

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

// version sends the requests that stay open to one endpoint: over HTTP/2, whose pings find a silent peer, or else
// over HTTP/1.1. Without TLS nothing negotiates that, so a probe finds it out.
type version struct {
	pool *Pool
	url  string

	mu sync.Mutex // protects the fields below
	// http2 is set from a response over HTTP/2 until a request fails. http1 is when the next probe is due
	// of an endpoint that has only HTTP/1.1.
	http2   bool
	http1   time.Time
	probing chan struct{} // closed when the running probe has ended; nil if there is none
}

// versionAt returns the version of an endpoint.
func (p *Pool) versionAt(url string) *version {
	v, _ := p.versions.LoadOrStore(url, &version{pool: p, url: url})
	return v.(*version)
}

// RoundTrip implements http.RoundTripper.
func (v *version) RoundTrip(req *http.Request) (*http.Response, error) {
	if v.onlyHTTP1(req.Context()) {
		return v.pool.lone.Transport.RoundTrip(req)
	}
	res, err := v.pool.long.Transport.RoundTrip(req)
	if err != nil && req.Context().Err() == nil {
		v.mu.Lock()
		defer v.mu.Unlock()
		v.http2 = false
	}
	return res, err
}

// onlyHTTP1 reports whether the endpoint is known to lack HTTP/2. It waits for a probe unless ctx ends first.
func (v *version) onlyHTTP1(ctx context.Context) bool {
	if v.pool.dialer == nil { // the application's client chooses
		return false
	}
	v.mu.Lock()
	if !v.http2 && time.Now().After(v.http1) && v.probing == nil && v.pool.start(v.probe) {
		v.probing = make(chan struct{})
	}
	probing := v.probing
	v.mu.Unlock()
	if probing != nil {
		select {
		case <-probing:
		case <-ctx.Done():
		}
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return time.Now().Before(v.http1)
}

// probe tries HTTP/2 again after a response over HTTP/1.1, because the node may just have started.
func (v *version) probe() {
	ctx, cancel := context.WithTimeout(v.pool.ctx, 2*v.pool.cfg.DialTimeout)
	defer cancel()
	http2, http1 := v.responds(ctx, v.pool.long), false
	if !http2 && v.responds(ctx, v.pool.lone) {
		http2 = v.responds(ctx, v.pool.long)
		http1 = !http2 && ctx.Err() == nil
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.http2 = http2; http1 {
		v.http1 = time.Now().Add(unaryFor)
	}
	close(v.probing)
	v.probing = nil
}

// responds sends a request without effect. Any response will do, if it is not over HTTP/1.1 in place of HTTP/2.
func (v *version) responds(ctx context.Context, client *http.Client) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodOptions, v.url+conclavev1connect.PipelineServicePipelineProcedure, http.NoBody)
	if err != nil {
		return false
	}
	res, err := client.Transport.RoundTrip(req)
	if err != nil {
		return false
	}
	_ = res.Body.Close() // only the response matters
	return res.ProtoMajor == 2 || client != v.pool.long
}
