package conclave

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"time"
)

// maxReplays is how often an idempotent request is sent again after it may have reached an
// instance. It keeps a request that crashes its server from crashing all of them.
const maxReplays = 2

// Transport returns a transport that chooses an instance of the service for each request. The
// host of the URL, as in http://web/users, becomes the Host header. base is nil for
// http.DefaultTransport.
//
// A request goes to the next instance if there is no connection within ConnectTimeout, so that
// nothing was sent. If the connection fails before a response arrives, only a request that
// net/http considers idempotent is sent again, at most twice.
//
// With https, the certificate must be valid for the host of the URL or for the instance's address.
// Set ServerName in base's TLSClientConfig to accept only one name. The host of the URL applies only
// if base is an *http.Transport, so put middleware around the returned transport, not around base.
func (b *Balancer) Transport(base http.RoundTripper) http.RoundTripper {
	if base == nil {
		base = http.DefaultTransport
	}
	return &balanced{balancer: b, names: serverNames{base: base}}
}

type balanced struct {
	balancer *Balancer
	names    serverNames
}

// RoundTrip implements http.RoundTripper.
func (t *balanced) RoundTrip(req *http.Request) (res *http.Response, err error) {
	call := &balancedCall{req: req, body: req.Body}
	err = t.balancer.try(req.Context(), func(address string, limit connectLimit) (result outcome, err error) {
		var handshakes []error
		for _, transport := range t.names.transports(req.URL, address) {
			if res, result, err = call.send(transport, address, limit); err == nil {
				t.names.worked(req.URL, address, transport)
				return attemptFinal, nil
			}
			if result != attemptFailed || !call.handshakeFailed {
				return result, err
			}
			handshakes = append(handshakes, err)
		}
		return attemptFailed, errors.Join(handshakes...)
	})
	if call.body != nil {
		_ = call.body.Close() // no attempt has used it
	}
	return res, err
}

// CloseIdleConnections is called by http.Client.CloseIdleConnections.
func (t *balanced) CloseIdleConnections() { t.names.closeIdle() }

// balancedCall is a request across its attempts.
type balancedCall struct {
	req             *http.Request
	body            io.ReadCloser // unread; nil after an attempt has taken it over
	replays         int
	handshakeFailed bool // in the last attempt
}

// send makes one attempt.
func (c *balancedCall) send(transport http.RoundTripper, address string, limit connectLimit) (*http.Response, outcome, error) {
	ctx, watch := watchConnect(c.req.Context(), limit)
	sent := c.req.Clone(ctx)
	sent.URL.Host, sent.Host = address, cmp.Or(c.req.Host, c.req.URL.Host)
	body := &lentBody{body: c.body}
	hasBody := c.req.Body != nil && c.req.Body != http.NoBody
	if hasBody {
		sent.Body, c.body = body, nil
	}
	res, err := transport.RoundTrip(sent)
	progress := watch.stop()
	if err == nil {
		body.release()
		res.Body = withRelease(res.Body, watch.cancel)
		return res, attemptFinal, nil
	}
	watch.cancel()
	c.handshakeFailed = progress.handshakeFailed

	result := attemptFinal
	dial, _ := errors.AsType[*net.OpError](err)
	switch {
	case progress.connecting && progress.timedOut:
		result = attemptTimedOut
	case progress.connecting, dial != nil && dial.Op == "dial":
		result = attemptFailed
	case progress.connected && idempotent(c.req) && c.replays < maxReplays:
		result = attemptFailed
		c.replays++
	}
	if !hasBody {
		return nil, result, err
	}
	if body.reclaim() {
		c.body = body.body
		return nil, result, err
	}
	if result == attemptFinal || c.req.GetBody == nil {
		return nil, attemptFinal, err
	}
	again, bodyErr := c.req.GetBody()
	if bodyErr != nil {
		return nil, attemptFinal, errors.Join(err, bodyErr)
	}
	c.body = again
	return nil, result, err
}

// idempotent is net/http's rule for the requests that it sends again by itself.
func idempotent(req *http.Request) bool {
	_, keyed := req.Header["Idempotency-Key"]
	_, xKeyed := req.Header["X-Idempotency-Key"]
	return keyed || xKeyed || slices.Contains([]string{"", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace}, req.Method)
}

// connectProgress is how far an attempt has come.
type connectProgress struct {
	// connecting means that the transport waits for a connection. It has then sent nothing, or
	// has itself decided that it is safe to send the request again.
	connecting, connected     bool
	timedOut, handshakeFailed bool
}

// connectWatch cancels an attempt that gets no connection in time.
type connectWatch struct {
	cancel context.CancelFunc

	mu       sync.Mutex
	timer    *time.Timer
	dialed   bool
	progress connectProgress
}

// watchConnect starts the watch. The last attempt may wait for a busy pool, as with
// MaxConnsPerHost, for as long as its context allows: only dialing is limited then.
func watchConnect(ctx context.Context, limit connectLimit) (context.Context, *connectWatch) {
	w := &connectWatch{}
	ctx, w.cancel = context.WithCancel(ctx)
	expire := func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.progress.connecting && (w.dialed || !limit.last) {
			w.progress.timedOut = true
			w.cancel()
		}
	}
	enter := func(connecting bool) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.progress.connecting, w.progress.connected = connecting, !connecting
		if w.timer != nil {
			w.timer.Stop()
		}
		if connecting {
			w.timer = time.AfterFunc(limit.timeout, expire)
		}
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { enter(true) },
		GotConn: func(httptrace.GotConnInfo) { enter(false) },
		ConnectStart: func(_, _ string) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.dialed = true
		},
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.progress.handshakeFailed = err != nil
		},
	}), w
}

// stop ends the watch when the transport has returned.
func (w *connectWatch) stop() connectProgress {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer != nil {
		w.timer.Stop()
	}
	progress := w.progress
	w.progress.connecting = false
	return progress
}
