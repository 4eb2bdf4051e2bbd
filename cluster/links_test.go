package cluster_test

import (
	"context"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/pause"
)

// linkState is what happens to new connections from one node to another.
type linkState int

const (
	up linkState = iota
	// refusing is a firewall that rejects, or a proxy that is not running.
	refusing
	// closing is a proxy that accepts a connection and then finds no backend.
	closing
	// silent is a firewall that drops.
	silent
)

type direction struct{ from, to string }

// links is a network whose directions fail separately, and which delays what the dialing side writes.
type links struct {
	delay time.Duration

	mu     sync.Mutex
	names  map[string]string // by address
	states map[direction]linkState
	conns  map[direction][]net.Conn
}

func newLinks(delay time.Duration) *links {
	return &links{delay: delay, names: map[string]string{}, states: map[direction]linkState{}, conns: map[direction][]net.Conn{}}
}

func (l *links) configure(c *cluster.Config) {
	for _, p := range c.InitialCluster {
		l.names[p.URL[len("http://"):]] = p.Name
	}
	from := c.Name
	c.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return l.dial(ctx, from, addr) }
}

func (l *links) dial(ctx context.Context, from, addr string) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	way := direction{from, l.names[addr]}
	switch l.states[way] {
	case refusing:
		return nil, syscall.ECONNREFUSED
	case closing:
		near, far := net.Pipe()
		return near, far.Close()
	case silent:
		l.mu.Unlock()
		defer l.mu.Lock()
		pause.For(ctx, 200*time.Millisecond)
		return nil, syscall.ETIMEDOUT
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	if l.delay > 0 {
		conn = delayed(conn, l.delay)
	}
	l.conns[way] = append(l.conns[way], conn)
	return conn, nil
}

// set changes directions. Any state but up closes their connections.
func (l *links) set(state linkState, ways ...direction) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, way := range ways {
		if l.states[way] = state; state == up {
			continue
		}
		for _, conn := range l.conns[way] {
			_ = conn.Close()
		}
		delete(l.conns, way)
	}
}

// ways returns the directions from some nodes to others.
func ways(from, to []*node) (all []direction) {
	for _, a := range from {
		for _, b := range to {
			if a != b {
				all = append(all, direction{a.Config.Name, b.Config.Name})
			}
		}
	}
	return all
}

// delayedConn delivers each write after a delay, without making the writer wait.
type delayedConn struct {
	net.Conn
	delay  time.Duration
	writes chan delayedWrite
	open   context.Context
	cancel context.CancelFunc
}

type delayedWrite struct {
	data []byte
	due  time.Time
}

func delayed(conn net.Conn, delay time.Duration) net.Conn {
	c := &delayedConn{Conn: conn, delay: delay, writes: make(chan delayedWrite, 1024)}
	c.open, c.cancel = context.WithCancel(context.Background())
	go func() {
		for {
			select {
			case w := <-c.writes:
				if pause.For(c.open, time.Until(w.due)) {
					_, _ = conn.Write(w.data) // Read reports a broken connection
				}
			case <-c.open.Done():
				return
			}
		}
	}()
	return c
}

func (c *delayedConn) Write(data []byte) (int, error) {
	select {
	case c.writes <- delayedWrite{append([]byte(nil), data...), time.Now().Add(c.delay)}:
		return len(data), c.open.Err()
	case <-c.open.Done():
		return 0, net.ErrClosed
	}
}

func (c *delayedConn) Close() error {
	c.cancel()
	return c.Conn.Close()
}
