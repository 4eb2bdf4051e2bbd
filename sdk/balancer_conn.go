package conclave

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"sync"
	"time"
)

const defaultDrainTimeout = 30 * time.Second

// DialContext connects to an instance, whatever the address says, and to the next one if it does
// not connect within ConnectTimeout. It has the form that http.Transport.DialContext and gRPC need.
//
// The caller's pool may keep the connection after its instance has stopped serving. Plain HTTP/1
// then moves to another instance with the next request. With other protocols, including TLS and
// HTTP/2, requests cannot be told apart, so Write fails and the pool has to dial again: at once if
// the instance is down or its session expired, and otherwise after DrainTimeout. For HTTP, prefer
// Transport, which chooses an instance for each request.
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
	err = b.try(ctx, func(to string, timeout time.Duration) (_ outcome, err error) {
		address = to
		conn, err = (&net.Dialer{Timeout: timeout}).DialContext(ctx, network, to)
		if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
			return attemptTimedOut, err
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

// conditionsOf returns the conditions by address.
func conditionsOf(update InstancesUpdate) map[string]condition {
	conditions := make(map[string]condition)
	for _, change := range update.Changes {
		if change.Cause == "session expired" {
			conditions[change.Instance.Address] = conditionFailed
		}
	}
	for _, i := range update.Instances {
		now := conditionLeaving
		if usable(&i) {
			now = conditionUsable
		} else if i.Status == InstanceDown {
			now = conditionFailed
		}
		conditions[i.Address] = max(conditions[i.Address], now)
	}
	return conditions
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
	c.setCondition(conditionsOf(InstancesUpdate{Instances: b.instances})) // it may have changed while dialing
}

func (c *instanceConn) setCondition(conditions map[string]condition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, listed := conditions[c.address]
	if c.condition == conditionUsable {
		c.since = time.Now()
	}
	if listed || c.condition == conditionUsable {
		c.condition = now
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
		conn, address, err := c.balancer.dial(c.open, c.network)
		if err != nil {
			return 0, err
		}
		c.attach(conn, address)
	}
	return c.current().Write(p)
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
		return false, fmt.Errorf("conclave: the instance at %s no longer serves: %w", c.address, net.ErrClosed)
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
