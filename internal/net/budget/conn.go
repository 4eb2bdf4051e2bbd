package budget

import (
	"container/list"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// acceptEvery paces new provisional connections while all slots have silent ones, so that each has time for a call.
	acceptEvery = time.Millisecond
	// renewalTime is how long a provisional connection then has for its first renewal.
	renewalTime = 100 * time.Millisecond
)

// conns are the connections of a node.
type conns struct {
	most int64
	// slots is how many provisional connections there may be beyond that, or beyond the budget.
	slots    int
	admitted atomic.Int64

	mu          sync.Mutex // protects provisional, and the fields of each Conn
	provisional list.List  // of *Conn, the oldest first
}

// Conn is the share of a connection. One for which there is no memory is provisional: it serves only renewals and
// releases, so that a client keeps its session at a full node. It is admitted when there is memory, or closed
// when newer ones need its slot.
type Conn struct {
	node     *Node
	cut      func()
	admitted atomic.Bool
	// protocol is the cost of what the connection carries, and extra is added to it.
	protocol atomic.Int64
	sent     atomic.Int64
	extra    int
	closed   context.Context
	close    context.CancelFunc

	claim Claim
	place *list.Element
	// A provisional connection is not closed before protected.
	protected time.Time
	renewed   bool
}

// Accept counts a connection until Close. cut must close it. Accept may pause to free memory.
func (n *Node) Accept(extra int, cut func()) *Conn {
	c := &Conn{node: n, cut: cut, extra: extra}
	c.closed, c.close = context.WithCancel(context.Background())
	c.protocol.Store(HTTP2Bytes)
	if c.Admitted() {
		return c
	}
	all := &n.conns
	all.mu.Lock()
	defer all.mu.Unlock()
	for all.provisional.Len() >= all.slots {
		oldest := all.provisional.Front().Value.(*Conn)
		if early := time.Until(oldest.protected); early > 0 {
			all.mu.Unlock()
			time.Sleep(min(early, 10*acceptEvery))
			all.mu.Lock()
			continue
		}
		all.provisional.Remove(oldest.place)
		go oldest.cut() // closing waits for the connection's reader
	}
	c.place, c.protected = all.provisional.PushBack(c), time.Now().Add(time.Duration(all.slots)*acceptEvery)
	return c
}

// Connections returns the number of admitted connections, and their share of the limit on that number.
func (n *Node) Connections() (open int64, share float64) {
	open = n.conns.admitted.Load()
	return open, float64(open) / float64(n.conns.most)
}

// Admitted reports whether the connection is admitted, or can be now.
func (c *Conn) Admitted() bool {
	return c == nil || c.admitted.Load() || c.admit(func(cost int) (Claim, bool) {
		// New clients leave memory for the waits and watches of the others. No namespace has the empty name.
		return c.node.Open.reserveLeaving(c.node.Open.Size()/8, cost, func() string { return "" })
	})
}

// Keep is Admitted for a connection that a session depends on. It may use the reserve.
func (c *Conn) Keep() bool {
	return c == nil || c.admit(func(cost int) (Claim, bool) { return c.node.Open.within(cost, kept) })
}

func (c *Conn) admit(claim func(cost int) (Claim, bool)) (ok bool) {
	all := &c.node.conns
	all.mu.Lock()
	defer all.mu.Unlock()
	if c.admitted.Load() || c.closed.Err() != nil || all.admitted.Load() >= all.most {
		return c.admitted.Load()
	}
	if c.claim, ok = claim(int(c.protocol.Load()) + c.extra); ok {
		all.admitted.Add(1)
		c.admitted.Store(true)
		c.leaveLocked()
	}
	return ok
}

func (c *Conn) leaveLocked() {
	if c.place != nil {
		c.node.conns.provisional.Remove(c.place)
	}
}

// Renewing records a renewal or a release. It admits a provisional connection from the reserve, or else makes it the
// last to be closed. Only the first time protects it for longer, so that renewals cannot block Accept.
func (c *Conn) Renewing() {
	if c == nil || c.admitted.Load() || c.Keep() {
		return
	}
	c.node.conns.mu.Lock()
	defer c.node.conns.mu.Unlock()
	if c.place != nil {
		c.node.conns.provisional.MoveToBack(c.place)
	}
	if !c.renewed {
		c.renewed, c.protected = true, time.Now().Add(renewalTime)
	}
}

// Reject records that a provisional connection has made another call, and returns the error for that.
func (c *Conn) Reject() error {
	c.node.conns.mu.Lock()
	defer c.node.conns.mu.Unlock()
	if !c.renewed {
		c.protected = time.Time{}
	}
	c.node.Open.rejected.Store(time.Now().UnixNano())
	return ErrCrowded
}

// Carries sets the cost of the connection's protocol, once that is known.
func (c *Conn) Carries(cost int) {
	if c == nil || c.protocol.Load() == int64(cost) {
		return
	}
	c.node.conns.mu.Lock()
	defer c.node.conns.mu.Unlock()
	if c.protocol.Store(int64(cost)); c.claim.budget != nil {
		c.claim.resize(cost + c.extra)
	}
}

// Sent records the progress of the connection's Transfers.
func (c *Conn) Sent(bytes int) {
	if c != nil {
		c.sent.Add(int64(bytes))
	}
}

// Cut closes the connection.
func (c *Conn) Cut() {
	if c != nil {
		c.cut()
	}
}

// AfterClose is context.AfterFunc for the end of the connection.
func (c *Conn) AfterClose(f func()) (stop func() bool) {
	if c == nil {
		return func() bool { return true }
	}
	return context.AfterFunc(c.closed, f)
}

// Close releases the share. It may be called more than once.
func (c *Conn) Close() {
	c.node.conns.mu.Lock()
	defer c.node.conns.mu.Unlock()
	c.close()
	if c.leaveLocked(); c.claim.budget != nil {
		c.node.conns.admitted.Add(-1)
		c.claim.Release()
		c.claim = Claim{}
	}
}

// Under returns the Conn under wrappers that have the method NetConn, or nil if there is none.
func Under(conn net.Conn) *Conn {
	for {
		switch c := conn.(type) {
		case interface{ Budget() *Conn }:
			return c.Budget()
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		default:
			return nil
		}
	}
}

type connKey struct{}

// WithConn returns a context for the requests of a connection.
func WithConn(ctx context.Context, c *Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// ConnOf returns the connection of WithConn, or nil.
func ConnOf(ctx context.Context) *Conn {
	c, _ := ctx.Value(connKey{}).(*Conn)
	return c
}
