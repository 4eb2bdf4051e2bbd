package conclave

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"sync"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/balance"
)

const defaultDrainTimeout = 30 * time.Second

// DialContext connects to an instance, ignoring the address argument, and to the next one if it does
// not connect within ConnectTimeout. It has the form that http.Transport.DialContext and gRPC need.
//
// The caller's pool may keep the connection after its instance has stopped serving. Plain HTTP/1
// then moves to another instance with the next request. With other protocols, including TLS and
// HTTP/2, requests cannot be told apart, so Write fails and the pool has to dial again: at once if
// the instance is down, and otherwise after DrainTimeout. For HTTP, prefer Transport, which chooses
// an instance for each request, and notices one that stops responding.
//
// An instance whose session expired may only have lost its connection to Conclave. It counts as
// having left only while another instance is usable.
func (b *Balancer) DialContext(ctx context.Context, network, _ string) (net.Conn, error) {
	conn, address, err := b.dial(ctx, network)
	if err != nil {
		return nil, err
	}
	c := &instanceConn{balancer: b, network: network}
	c.open, c.close = context.WithCancel(context.Background())
	c.attach(conn, address)
	return c, nil
}

func (b *Balancer) dial(ctx context.Context, network string) (conn net.Conn, address string, err error) {
	err = b.try(ctx, func(to string, limit connectLimit) (_ outcome, err error) {
		address = to
		conn, err = (&net.Dialer{Timeout: limit.timeout}).DialContext(ctx, network, to)
		if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
			return attemptTimedOut, err
		}
		if _, unknown := errors.AsType[net.UnknownNetworkError](err); unknown {
			return attemptFinal, err
		}
		return attemptFailed, err
	})
	return conn, address, err
}

// condition is what the registry says about the instance at an address. If several instances
// have the address, the greatest applies.
type condition int

const (
	conditionLeaving condition = iota // it may still finish its work
	conditionFailed
	conditionUsable
)

// conditions is what an update says about the instances of a service.
type conditions struct {
	listed *balance.Pool
	// removed has the addresses of the instances that the update removes on purpose.
	removed map[string]bool
	// missing applies to any other instance. It may be healthy, so its connections are given up
	// only if there is an alternative.
	missing condition
}

func conditionsOf(listed *balance.Pool, changes []*conclavev1.InstanceChange) conditions {
	all := conditions{listed: listed, removed: make(map[string]bool), missing: conditionUsable}
	for _, change := range changes {
		if change.GetRemoved() && change.GetCause() != "session expired" {
			all.removed[change.GetInstance().GetAddress()] = true
		}
	}
	if listed.HasListed() {
		all.missing = conditionLeaving
	}
	return all
}

// at returns the condition of an address. If no instance has it, listed is false and the condition
// is conditionLeaving.
func (all conditions) at(address string) (_ condition, listed bool) {
	listed, usable, down := all.listed.At(address)
	switch {
	case usable:
		return conditionUsable, listed
	case down:
		return conditionFailed, listed
	}
	return conditionLeaving, listed
}

// requestLine matches the start of an HTTP/1 request.
var requestLine = regexp.MustCompile(`\A[A-Z]+ /\S* HTTP/1\.[01]\r\n`)

// instanceConn is a connection that takes no new work once its instance has stopped serving.
type instanceConn struct {
	balancer *Balancer
	network  string
	open     context.Context // canceled by Close
	close    context.CancelFunc

	mu                          sync.Mutex // protects the following; locked after balancer.mu
	conn                        net.Conn
	address                     string
	condition                   condition
	since                       time.Time // when the instance stopped being usable
	missing                     bool      // it was usable when it disappeared from the list
	written                     bool
	http1                       bool // the first write was an HTTP/1 request
	sending                     bool // nothing was received since the last write
	readDeadline, writeDeadline time.Time
}

// attach makes conn the underlying connection, and closes the previous one.
func (c *instanceConn) attach(conn net.Conn, address string) {
	b := c.balancer
	b.mu.Lock()
	defer b.mu.Unlock()
	c.mu.Lock()
	unused := conn
	if c.open.Err() == nil {
		unused, c.conn, c.address, c.condition = c.conn, conn, address, conditionUsable
		// These fail only on a closed connection, which the next read or write reports.
		_, _ = conn.SetReadDeadline(c.readDeadline), conn.SetWriteDeadline(c.writeDeadline)
		b.conns[c] = struct{}{}
	}
	c.mu.Unlock()
	if unused != nil {
		_ = unused.Close() // it is idle
	}
	c.setCondition(conditionsOf(b.instances, nil)) // it may have changed while dialing
}

func (c *instanceConn) setCondition(all conditions) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.condition == conditionUsable {
		c.since = time.Now()
	}
	if now, listed := all.at(c.address); listed || all.removed[c.address] {
		c.condition, c.missing = now, false
	} else if c.missing || c.condition == conditionUsable {
		c.condition, c.missing = all.missing, true
	}
}

func (c *instanceConn) current() net.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.conn
}

// Write implements net.Conn.
func (c *instanceConn) Write(p []byte) (int, error) {
	move, err := c.admit(p)
	if err != nil {
		return 0, err
	}
	if move {
		if err := c.move(); err != nil {
			return 0, err
		}
	}
	return c.current().Write(p)
}

// move connects to another instance, within the write deadline.
func (c *instanceConn) move() error {
	c.mu.Lock()
	ctx, deadline := c.open, c.writeDeadline
	c.mu.Unlock()
	if !deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}
	conn, address, err := c.balancer.dial(ctx, c.network)
	if err == nil {
		c.attach(conn, address)
	} else if !deadline.IsZero() && !time.Now().Before(deadline) {
		return &net.OpError{Op: "write", Net: c.network, Err: os.ErrDeadlineExceeded}
	}
	return err
}

// admit decides whether p goes to the current instance, to another one, or nowhere.
func (c *instanceConn) admit(p []byte) (move bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.written {
		c.written, c.http1 = true, requestLine.Match(p)
	}
	drain := c.balancer.DrainTimeout
	if drain <= 0 {
		drain = defaultDrainTimeout
	}
	switch {
	case c.condition == conditionUsable:
	case c.http1:
		move = !c.sending && requestLine.Match(p)
	case c.condition == conditionFailed, !c.sending && time.Since(c.since) >= drain:
		return false, fmt.Errorf("conclave: the instance at %s is no longer serving: %w", c.address, net.ErrClosed)
	}
	c.sending = true
	return move, nil
}

// Read implements net.Conn.
func (c *instanceConn) Read(p []byte) (int, error) {
	for {
		conn := c.current()
		n, err := conn.Read(p)
		c.mu.Lock()
		moved := c.conn != conn
		if n > 0 && !moved {
			c.sending = false
		}
		c.mu.Unlock()
		if !moved {
			return n, err
		}
	}
}

// Close implements net.Conn.
func (c *instanceConn) Close() error {
	c.close()
	c.balancer.mu.Lock()
	delete(c.balancer.conns, c)
	c.balancer.mu.Unlock()
	return c.current().Close()
}

// CloseWrite shuts down the writing side, as on a *net.TCPConn.
func (c *instanceConn) CloseWrite() error {
	if conn, ok := c.current().(interface{ CloseWrite() error }); ok {
		return conn.CloseWrite()
	}
	return errors.ErrUnsupported
}

// LocalAddr implements net.Conn.
func (c *instanceConn) LocalAddr() net.Addr { return c.current().LocalAddr() }

// RemoteAddr implements net.Conn.
func (c *instanceConn) RemoteAddr() net.Addr { return c.current().RemoteAddr() }

// SetDeadline implements net.Conn.
func (c *instanceConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *instanceConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readDeadline = t
	return c.conn.SetReadDeadline(t)
}

// SetWriteDeadline implements net.Conn.
func (c *instanceConn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeDeadline = t
	return c.conn.SetWriteDeadline(t)
}
