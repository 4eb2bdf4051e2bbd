package conclave

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http/httptrace"
	"slices"
	"sync"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

const (
	defaultConnectTimeout = time.Second
	// connectRounds is how often a call tries the instances that time out.
	connectRounds = 5
)

// outcome is the result of an attempt at one instance.
type outcome int

const (
	attemptFinal       outcome = iota // it succeeded, or must not be repeated
	attemptFailed                     // the instance failed, and another one may be tried
	attemptTimedOut                   // it did not connect in time, and nothing was sent
	attemptUnexplained                // as attemptFailed, but the request itself may be invalid, so the instance is not avoided
	attemptSpent                      // the instance failed, and the request must not be sent again
)

// connectLimit is how long an attempt may take to connect.
type connectLimit struct {
	timeout time.Duration
	last    bool // the instance is not tried again
}

// try calls attempt with the address of one instance after the other, until the outcome is final.
// Instances that time out are tried again with twice the time, because the network may be slow.
func (b *Balancer) try(ctx context.Context, attempt func(address string, limit connectLimit) (outcome, error)) error {
	if err := b.ready(ctx); err != nil {
		return err
	}
	timeout := b.ConnectTimeout
	if timeout <= 0 {
		timeout = defaultConnectTimeout
	}
	var (
		failed, slow []string
		last         error
	)
	for round := 1; ; {
		address, err := b.nextAddress(slices.Concat(failed, slow))
		if err != nil {
			if len(slow) == 0 || round == connectRounds {
				return errors.Join(last, err)
			}
			round, timeout, slow = round+1, 2*timeout, nil
			continue
		}
		result, err := attempt(address, connectLimit{timeout, round == connectRounds})
		switch {
		case err == nil:
			b.locked(func() { b.instances.Connected(address) })
			return nil
		case result == attemptFinal || pastDeadline(ctx):
			return err
		case result == attemptSpent:
			b.avoid(address, err)
			return err
		case result == attemptUnexplained:
			failed, last = append(failed, address), err
			continue
		case result == attemptTimedOut:
			slow, last = append(slow, address), fmt.Errorf("conclave: no connection to %s within %s", address, timeout)
		default:
			failed, last = append(failed, address), err
		}
		b.avoid(address, last)
	}
}

// pastDeadline reports whether ctx is done. A call may fail at its deadline slightly before ctx does.
func pastDeadline(ctx context.Context) bool {
	deadline, bounded := ctx.Deadline()
	return ctx.Err() != nil || bounded && !time.Now().Before(deadline)
}

// nextAddress chooses an instance to connect to.
func (b *Balancer) nextAddress(except []string) (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	i, err := b.choose(func(i *conclavev1.Instance) bool {
		return i.GetAddress() != "" && !slices.Contains(except, i.GetAddress())
	})
	if err == nil {
		b.instances.Connecting(i.GetAddress(), time.Now())
	}
	return i.GetAddress(), err
}

// request records a request to an address, and returns the function that records its result.
func (b *Balancer) request(ctx context.Context, address string) (end func(error)) {
	began := time.Now()
	b.locked(func() { b.instances.Sent(address, began) })
	return func(err error) {
		b.mu.Lock()
		defer b.mu.Unlock()
		if err == nil {
			b.instances.Responded(address, time.Since(began))
		} else if failure, ok := errors.AsType[net.Error](err); !pastDeadline(ctx) && (!ok || !failure.Timeout()) {
			b.instances.Withdraw(address)
		}
	}
}

func (b *Balancer) avoid(address string, cause error) {
	b.mu.Lock()
	first := b.instances.Failed(address, time.Now())
	b.mu.Unlock()
	if first {
		b.client.calls.Log.Warn("an instance is unreachable; trying the others", "service", b.service, "address", address, "error", cause)
	}
}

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
