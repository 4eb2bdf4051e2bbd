package budget

import (
	"sync"
	"sync/atomic"
	"time"
)

// While the node is short of memory, a client must move PieceBytes, or a whole message, in each stallTime.
const (
	stallTime  = time.Second
	PieceBytes = 256 * kib
)

// Transfer ends a read or a write that makes too little progress while other clients need its memory. It is
// safe for concurrent use.
type Transfer struct {
	node          *Node
	conn          *Conn // nil unless its messages share the bandwidth of a connection
	active, moved atomic.Int64
	armed         atomic.Bool

	mu    sync.Mutex
	cut   func() // nil after Close
	timer *time.Timer
	seen  int64
}

// Transfer returns a Transfer that calls cut, repeatedly if the message stays in progress.
func (n *Node) Transfer(cut func()) *Transfer {
	if n == nil {
		return nil
	}
	return &Transfer{node: n, cut: cut}
}

// Transfer returns a Transfer that closes the connection. All that it sends counts as progress, because its
// messages share its bandwidth.
func (c *Conn) Transfer() *Transfer {
	if c == nil {
		return nil
	}
	return &Transfer{node: c.node, conn: c, cut: c.cut}
}

// Sharing makes all that a connection sends count as progress, and returns t. Both may be nil.
func (t *Transfer) Sharing(c *Conn) *Transfer {
	if t != nil {
		t.conn = c
	}
	return t
}

// Begin marks a message as in progress until End.
func (t *Transfer) Begin() {
	if t == nil {
		return
	}
	if t.active.Add(1); t.armed.Load() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.armLocked()
}

// Moved records progress.
func (t *Transfer) Moved(bytes int) {
	if t != nil {
		t.moved.Add(int64(bytes))
	}
}

// End ends what Begin began.
func (t *Transfer) End() {
	if t != nil {
		t.moved.Add(PieceBytes)
		t.active.Add(-1)
	}
}

// Close ends the checks. Once it returns, cut is not called.
func (t *Transfer) Close() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cut = nil; t.timer != nil {
		t.timer.Stop()
	}
}

func (t *Transfer) progress() int64 {
	if t.conn != nil {
		return t.moved.Load() + t.conn.sent.Load()
	}
	return t.moved.Load()
}

func (t *Transfer) armLocked() {
	if t.cut == nil || t.armed.Swap(true) {
		return
	}
	if t.seen = t.progress(); t.timer == nil {
		t.timer = time.AfterFunc(stallTime, t.check)
	} else {
		t.timer.Reset(stallTime)
	}
}

func (t *Transfer) check() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.armed.Store(false); t.active.Load() == 0 || t.cut == nil {
		return
	}
	if t.progress()-t.seen < PieceBytes && t.node.Short() {
		t.cut()
	}
	t.armLocked()
}
