package budget

import (
	"context"
	"sync"
)

// Account has what one call or stream takes of a Node, until Close. It is safe for concurrent use.
type Account struct {
	// Pause, if set, waits until the client is ready for another message. Transfer, if set, supervises the
	// client. Both are set before the account is used.
	Pause    func(context.Context) error
	Transfer *Transfer

	node  *Node
	conn  *Conn
	fixed int

	mu        sync.Mutex
	claim     Claim
	namespace func() string
	// size is that of the request.
	size int
	// response is memory for the current response. upload or borrowed is memory for the request that is arriving.
	response, upload Hold
	borrowed         Claim
	// A stream waits for memory without a bound. The responses of an exempt account never wait.
	standing, stream, exempt, closed bool
}

// Account returns an empty account for a call on a connection, with the fixed cost of its protocol.
func (n *Node) Account(conn *Conn, fixed int) *Account {
	if n == nil {
		return nil
	}
	return &Account{node: n, conn: conn, fixed: fixed}
}

type accountKey struct{}

// WithAccount returns a context whose reads and writes are charged to an account, or to none if that is nil.
func WithAccount(ctx context.Context, a *Account) context.Context {
	return context.WithValue(ctx, accountKey{}, a)
}

// AccountOf returns the account of WithAccount, or nil.
func AccountOf(ctx context.Context) *Account {
	a, _ := ctx.Value(accountKey{}).(*Account)
	return a
}

// Node returns the budget of the account.
func (a *Account) Node() *Node {
	if a == nil {
		return nil
	}
	return a.node
}

// change calls f with the lock held, unless the account is nil or closed.
func (a *Account) change(f func() error) error {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return nil
	}
	return f()
}

// replaceLocked replaces the claim if ok is set, and otherwise returns rejection.
func (a *Account) replaceLocked(claim Claim, ok bool, rejection error) error {
	if !ok {
		return rejection
	}
	a.claim.Release()
	a.claim = claim
	return nil
}

// Arrive counts a request that is not decoded yet. mayHold is set if it may be a renewal or a release.
func (a *Account) Arrive(mayHold bool) error {
	return a.change(func() error {
		if !mayHold && !a.conn.Admitted() {
			return a.conn.Reject()
		}
		claim, ok := a.node.Calls.within(a.fixed, 8)
		if !ok {
			claim, ok = a.node.Open.within(a.fixed, borrowed)
		}
		if !ok && mayHold {
			claim, ok = a.node.Calls.within(a.fixed, holder)
		} else if !ok {
			claim, ok = a.node.Calls.within(a.fixed, reserve)
		}
		return a.replaceLocked(claim, ok, ErrOverloaded)
	})
}

// Admit counts a call of a namespace with a request of size bytes. holds is set for a renewal or a release.
func (a *Account) Admit(size int, namespace func() string, holds bool) error {
	return a.change(func() error {
		if !holds && !a.conn.Admitted() {
			return a.conn.Reject()
		}
		a.releaseUploadLocked()
		a.claim.Release()
		a.claim, a.size, a.namespace = Claim{}, size, namespace
		cost := a.node.Call(a.fixed, size)
		var claim Claim
		var ok bool
		if !a.node.Calls.Fits(cost) {
			claim, ok = a.node.Open.within(cost, borrowed)
		}
		if !ok {
			claim, ok = a.node.Calls.ReserveFor(cost, namespace)
		}
		if holds {
			if a.conn.Renewing(); !ok {
				claim, ok = a.node.Calls.ReserveHolder(cost)
			}
		}
		return a.replaceLocked(claim, ok, ErrOverloaded)
	})
}

// Visit lets the call pass on a provisional connection, which stays provisional.
func (a *Account) Visit() {
	_ = a.change(func() error {
		a.conn = nil
		return nil
	})
}

// Carry counts a call that a pipeline has admitted, and that goes on by itself.
func (a *Account) Carry(size int, namespace string) {
	_ = a.change(func() error {
		a.size, a.namespace = size, func() string { return namespace }
		if a.standLocked(0) == nil {
			return nil
		}
		return a.replaceLocked(a.node.Calls.Force(a.node.Call(a.fixed, size)), true, nil)
	})
}

// Stand counts an admitted call as a wait from now on, so that it leaves memory for other calls.
func (a *Account) Stand() error {
	return a.change(func() error {
		a.setLocked(Hold{})
		return a.standLocked(0)
	})
}

// Stream counts a stream of a namespace, which takes extra bytes for as long as it is open.
func (a *Account) Stream(namespace string, extra int) error {
	return a.change(func() error {
		a.releaseUploadLocked()
		a.stream, a.namespace = true, func() string { return namespace }
		return a.standLocked(extra)
	})
}

func (a *Account) standLocked(extra int) error {
	if a.standing || a.namespace == nil {
		return nil
	}
	if !a.conn.Admitted() {
		return a.conn.Reject()
	}
	claim, ok := a.node.Open.ReserveFor(a.fixed+2*a.size+extra, a.namespace)
	a.standing = ok
	return a.replaceLocked(claim, ok, ErrNoRoom)
}

// HolderStream is Stream for one that sessions depend on. It may use the whole reserve.
func (a *Account) HolderStream() error {
	return a.change(func() error {
		claim, ok := a.node.Open.within(a.fixed, reserve)
		if !ok && a.conn != nil && !a.conn.admitted.Load() { // the stream ends with its provisional connection
			claim, ok = a.node.Calls.within(a.fixed, largeHolder)
		}
		a.stream, a.standing = true, ok
		return a.replaceLocked(claim, ok, ErrNoRoom)
	})
}

// Persist makes the account wait for memory as that of a stream does, without counting one.
func (a *Account) Persist() {
	_ = a.change(func() error {
		a.stream = true
		return nil
	})
}

// Streams reports whether the account is that of a stream.
func (a *Account) Streams() (stream bool) {
	_ = a.change(func() error {
		stream = a.stream
		return nil
	})
	return stream
}

// Patient lets the client be as slow as it likes. It is for streams whose cost is fixed.
func (a *Account) Patient() {
	if a != nil {
		a.Transfer.Close()
	}
}

// Close releases everything. Later calls hold nothing.
func (a *Account) Close() {
	a.Patient()
	_ = a.change(func() error {
		a.setLocked(Hold{})
		a.releaseUploadLocked()
		a.claim.Release()
		a.claim, a.namespace, a.closed = Claim{}, nil, true
		return nil
	})
}
