package conclave

import (
	"context"
	"crypto/tls"
	"net/http/httptrace"
	"sync"
	"time"
)

// connectProgress is how far an attempt has come.
type connectProgress struct {
	// connecting means that the transport waits for a connection. It has then sent nothing, or
	// has itself decided that it is safe to send the request again.
	connecting, connected     bool
	timedOut, handshakeFailed bool
	// connections counts those that the transport has obtained. The request may have arrived on each.
	connections int
	// exhausted means that the transport was stopped because it wanted more connections than allowed.
	exhausted bool
	// written means that the last connection has taken the whole request, and answered that any has
	// had a response.
	written, answered bool
}

// connectWatch cancels an attempt that gets no connection in time, or takes too many.
type connectWatch struct {
	cancel context.CancelFunc

	mu       sync.Mutex
	timer    *time.Timer
	dialed   bool
	progress connectProgress
}

// watchConnect starts the watch. The last attempt may wait for a busy pool, as with
// MaxConnsPerHost, for as long as its context allows: only dialing is limited then.
func watchConnect(ctx context.Context, limit connectLimit, maxConnections int) (context.Context, *connectWatch) {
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
	locked := func(f func()) {
		w.mu.Lock()
		defer w.mu.Unlock()
		f()
	}
	enter := func(connecting bool) {
		w.progress.connecting, w.progress.connected = connecting, !connecting
		if w.timer != nil {
			w.timer.Stop()
		}
		if connecting {
			w.timer = time.AfterFunc(limit.timeout, expire)
		}
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) {
			locked(func() {
				enter(true)
				if w.progress.written = false; w.progress.connections >= maxConnections && !w.progress.answered {
					w.progress.exhausted = true
					w.cancel()
				}
			})
		},
		GotConn: func(info httptrace.GotConnInfo) {
			exhausted := false
			locked(func() {
				enter(false)
				w.progress.connections++
				exhausted = w.progress.exhausted
			})
			// Unlike HTTP/2, HTTP/1 writes a canceled request to an idle connection.
			if secured, ok := info.Conn.(*tls.Conn); exhausted && (!ok || secured.ConnectionState().NegotiatedProtocol != "h2") {
				_ = info.Conn.Close() // it was idle
			}
		},
		ConnectStart:         func(_, _ string) { locked(func() { w.dialed = true }) },
		TLSHandshakeDone:     func(_ tls.ConnectionState, err error) { locked(func() { w.progress.handshakeFailed = err != nil }) },
		WroteRequest:         func(info httptrace.WroteRequestInfo) { locked(func() { w.progress.written = info.Err == nil }) },
		GotFirstResponseByte: func() { locked(func() { w.progress.answered = true }) },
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
