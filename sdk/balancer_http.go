package conclave

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"slices"
	"sync"
)

// maxArrivals is how often an idempotent request may reach an instance, including net/http's own resends.
// It keeps a request that crashes its server from crashing all of them.
const maxArrivals = 3

// Transport returns a transport that chooses an instance of the service for each request. The
// host of the URL, as in http://web/users, becomes the Host header. base is nil for
// http.DefaultTransport.
//
// A request goes to the next instance if there is no connection within ConnectTimeout, so that
// nothing was sent. If the connection fails before a response arrives, only a request that
// net/http considers idempotent is sent again, at most twice, which includes the resends of base.
// An instance that stops responding gets a few more requests, and then one now and then.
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
		end := t.balancer.request(req.Context(), address)
		defer func() { end(err) }()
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
	arrivals        int           // how often an idempotent request may have arrived
	handshakeFailed bool          // in the last attempt
}

// send makes one attempt.
func (c *balancedCall) send(transport http.RoundTripper, address string, limit connectLimit) (*http.Response, outcome, error) {
	connections := math.MaxInt // net/http resends other requests only if they have not arrived
	if idempotent(c.req) {
		connections = maxArrivals - c.arrivals
	}
	ctx, watch := watchConnect(c.req.Context(), limit, connections)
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

	if progress.exhausted {
		err = fmt.Errorf("conclave: the connection to %s failed, and the request may have arrived %d times", address, maxArrivals)
	}
	_, direct := transport.(*http.Transport)
	result := c.judge(progress, direct, err, body.failed())
	if !hasBody {
		return nil, result, err
	}
	if body.reclaim() {
		c.body = body.body
		return nil, result, err
	}
	if result == attemptSpent {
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

// judge returns the outcome of a failed attempt. direct means that the transport is net/http's own. Any
// other one may have followed a redirect, or resent a request that had arrived.
func (c *balancedCall) judge(progress connectProgress, direct bool, err error, bodyFailed bool) outcome {
	if idempotent(c.req) {
		if c.arrivals += progress.connections; c.arrivals >= maxArrivals {
			if progress.exhausted && !progress.answered || blame(progress, err, bodyFailed) == attemptFailed {
				return attemptSpent
			}
			return attemptFinal
		}
	} else if progress.connections > 0 && (!direct || !progress.connecting || progress.answered) {
		return attemptFinal
	}
	return blame(progress, err, bodyFailed)
}

// blame returns the outcome of a failed attempt for a request that may be sent again.
func blame(progress connectProgress, err error, bodyFailed bool) outcome {
	network, _ := errors.AsType[*net.OpError](err)
	switch {
	case progress.connecting && progress.answered: // the target of a redirect is unreachable
		return attemptFinal
	case progress.connecting && progress.timedOut:
		return attemptTimedOut
	case progress.connecting, !progress.connected && network != nil && network.Op == "dial":
		return attemptFailed
	case !progress.connected:
		return attemptFinal
	case !bodyFailed && (progress.written || network != nil || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)):
		return attemptFailed
	}
	return attemptUnexplained
}

// idempotent is net/http's rule for the requests that it sends again by itself.
func idempotent(req *http.Request) bool {
	_, keyed := req.Header["Idempotency-Key"]
	_, xKeyed := req.Header["X-Idempotency-Key"]
	return keyed || xKeyed || slices.Contains([]string{"", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace}, req.Method)
}

// lentBody is the body of a request during one attempt. A transport may read and close it even
// after RoundTrip has returned; that must not affect the next attempt.
type lentBody struct {
	body io.ReadCloser

	mu        sync.Mutex
	owned     bool // by this attempt, which has read from it or has succeeded
	closed    bool
	reclaimed bool
	broken    bool // a read has failed
}

func (b *lentBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	ended := b.closed || b.reclaimed
	b.owned = b.owned || !ended
	b.mu.Unlock()
	if ended {
		return 0, http.ErrBodyReadAfterClose
	}
	n, err := b.body.Read(p)
	if err != nil && err != io.EOF {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.broken = true
	}
	return n, err
}

// failed reports whether the caller's body has returned an error.
func (b *lentBody) failed() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.broken
}

// Close closes the body if the attempt owns it, and otherwise leaves that to release.
func (b *lentBody) Close() error {
	b.mu.Lock()
	due := b.owned && !b.closed
	b.closed = true
	b.mu.Unlock()
	if !due {
		return nil
	}
	return b.body.Close()
}

// release gives the body to an attempt that has succeeded.
func (b *lentBody) release() {
	b.mu.Lock()
	due := b.closed && !b.owned
	b.owned = true
	b.mu.Unlock()
	if due {
		_ = b.body.Close() // as net/http, which ignores this error too
	}
}

// reclaim takes the body back from an attempt that has failed, unless that has read from it.
func (b *lentBody) reclaim() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reclaimed = !b.owned
	return b.reclaimed
}

// withRelease returns the body of a response that calls release when it is closed.
func withRelease(body io.ReadCloser, release func()) io.ReadCloser {
	if body == nil {
		body = http.NoBody
	}
	released := releasedBody{body, release}
	if upgraded, ok := body.(io.Writer); ok { // after 101 Switching Protocols
		return struct {
			releasedBody
			io.Writer
		}{released, upgraded}
	}
	return released
}

type releasedBody struct {
	io.ReadCloser
	release func()
}

func (b releasedBody) Close() error {
	defer b.release()
	return b.ReadCloser.Close()
}
