package listener

import (
	"container/list"
	"net"
	"sync"
)

// Pending limits the connections of a port that have not identified themselves yet. If there
// are too many, it closes the oldest. Rejecting new ones instead would let silent connections
// lock out clients that identify themselves at once.
//
// The zero value has a limit of one. It is safe for concurrent use.
type Pending struct {
	most int

	mu    sync.Mutex // protects conns
	conns list.List  // of net.Conn, the oldest first
}

// NewPending returns a set with a limit of most connections, but at least one.
func NewPending(most int) *Pending { return &Pending{most: most} }

// Add adds a connection until leave is called, which may be called more than once.
// pushed reports whether another one was closed for it. Closing does not block other
// callers.
func (l *Pending) Add(conn net.Conn) (leave func(), pushed bool) {
	place, oldest := l.place(conn)
	if oldest != nil {
		_ = oldest.Close()
	}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.conns.Remove(place) // does nothing the second time, or when it was pushed out
	}, oldest != nil
}

// place adds a connection, and removes and returns the oldest one if there are too many.
func (l *Pending) place(conn net.Conn) (place *list.Element, oldest net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conns.Len() >= max(1, l.most) {
		oldest = l.conns.Remove(l.conns.Front()).(net.Conn)
	}
	return l.conns.PushBack(conn), oldest
}

// Len returns the number of connections.
func (l *Pending) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conns.Len()
}
