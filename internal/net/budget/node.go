package budget

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"
)

var (
	// ErrOverloaded means that a call had no effect, because too much is in progress.
	ErrOverloaded = errors.New("overloaded: too many commands are waiting")
	// ErrNoRoom means that there is no memory for another stream or wait.
	ErrNoRoom = fmt.Errorf("%w: too many streams are open", ErrOverloaded)
	// ErrCrowded means that a connection is provisional, so that the client should use another node.
	ErrCrowded = fmt.Errorf("%w: too many connections are open", ErrOverloaded)
)

// Node is the budget of a node. It is safe for concurrent use.
type Node struct {
	// Open is for connections, streams and waits, and Calls for the calls in progress.
	Open, Calls Budget
	// Keys, Jobs and Puts estimate the results of writes, and the requests whose size is not known in advance.
	Keys, Jobs, Puts Estimate

	// light and heavy are for responses, and uploads for large requests while they arrive.
	light, heavy, uploads pool
	// Calls and streams have turns of their own, so that neither waits behind the other.
	callTurns, streamTurns Turns
	conns                  conns
	// timedOut is when a call last waited for memory in vain, and uploadDeferred when a request found none at once. Both
	// are in Unix nanoseconds.
	timedOut, uploadDeferred atomic.Int64
}

// DefaultBytes is the size of the budget of a node without a memory limit.
const DefaultBytes = 8 << 30

// New returns a budget of so many bytes, for at most so many connections. With their reserves, its parts
// add up to that size.
func New(bytes int64, connections int) *Node {
	part := bytes / 64
	n := new(Node)
	n.Open.most, n.Calls.most = 26*part, 7*part
	n.heavy.most, n.light.most, n.uploads.most = 10*part, 4*part, 5*part
	turns := min(max(n.heavy.most/(8*mib), 2), 64)
	n.callTurns.free, n.streamTurns.free = make(chan struct{}, turns), make(chan struct{}, turns)
	n.conns.most = int64(connections)
	n.conns.slots = max(min(max(int(2*part/HTTP1Bytes), 64), 256, connections/8), 1)
	return n
}

// Default returns the budget of a server that was given none.
func Default() *Node { return New(DefaultBytes, math.MaxInt32) }

// Used returns the bytes in use: by connections, streams and waits, by calls, and by large messages.
func (n *Node) Used() (open, calls, messages int64) {
	return n.Open.used.Load(), n.Calls.used.Load(), n.light.used.Load() + n.heavy.used.Load() + n.uploads.used.Load()
}

// Call returns the cost of a call with a fixed cost and a request of size bytes, which is in memory as a
// request and as a command. Every request can fit.
func (n *Node) Call(fixed, size int) int { return min(fixed+2*size, n.Calls.Size()/4*3) }

// Short reports whether clients wait for memory, or were rejected a moment ago.
func (n *Node) Short() bool {
	return n.contended() || n.light.used.Load() > n.light.most || n.Calls.rejecting() ||
		time.Since(time.Unix(0, n.uploadDeferred.Load())) < stallTime
}

// Rejecting reports whether a connection, a stream, a wait or a call has found no memory within the last minute.
func (n *Node) Rejecting() bool {
	return time.Since(time.Unix(0, max(n.Open.rejected.Load(), n.Calls.rejected.Load(), n.timedOut.Load()))) < time.Minute
}

func (n *Node) contended() bool {
	return n.heavy.waiting.Load()+n.light.waiting.Load()+n.uploads.waiting.Load() > 0
}

func (n *Node) poolOf(cost int) *pool {
	if cost <= lightResponse {
		return &n.light
	}
	return &n.heavy
}

// Try holds memory for a response, unless it would have to wait.
func (n *Node) Try(cost int) (Hold, bool) {
	if Free(cost) {
		return Hold{}, true
	}
	return n.poolOf(cost).try(cost)
}

// Force holds memory for a response that exists already, even if it exceeds the budget. Others then wait longer.
func (n *Node) Force(cost int) Hold { return n.poolOf(cost).force(cost) }

// Watch claims memory for one of the many watches of a stream, with a request of size bytes.
func (n *Node) Watch(size int, namespace string) (Claim, error) {
	if n == nil {
		return Claim{}, nil
	}
	claim, ok := n.Open.ReserveFor(WatchBytes+2*size, func() string { return namespace })
	if !ok {
		return claim, ErrNoRoom
	}
	return claim, nil
}
