package grant

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// lostMemory is how many losses of unknown grants are remembered: a loss may
// arrive before the response with the grant.
const lostMemory = 128

// Key identifies a grant: a mutex, an election or a job, and its token.
type Key struct {
	Kind  conclavev1.Lost_Kind
	Name  string
	Token int64
	Job   uint64
	Slot  uint32 // of a hold that shares a mutex
}

// KindName returns the kind for a message, e.g. "mutex".
func (k Key) KindName() string {
	return strings.ToLower(strings.TrimPrefix(k.Kind.String(), "KIND_"))
}

// Proto returns the key for a request.
func (k Key) Proto() *conclavev1.Grant {
	return &conclavev1.Grant{Kind: k.Kind, Name: k.Name, Token: k.Token, JobId: k.Job, Slot: k.Slot}
}

// Grant is the common part of holds, terms and claims: a context that is canceled
// when the session ends, when the grant is lost, or when its owner releases it.
type Grant struct {
	session *Session
	Key     Key // that of a hold changes, see Table.Rename
	Ctx     context.Context
	cancel  context.CancelCauseFunc
	// pending counts the owner's requests in flight that may end or replace the token. It is
	// protected by Table.mu.
	pending [intents]int
	// code is the block that runs or ran under it, if any.
	code atomic.Pointer[Block]
	Once sync.Once // guards the release
	// Settled, if set, is called each time the application has released the grant, also after a loss.
	Settled func()
	// Discarded is set once the release of a grant that has ended early is arranged.
	Discarded atomic.Bool
}

// Session returns the session that has the grant.
func (g *Grant) Session() *Session { return g.session }

// Intent is what a request of its owner does to a grant.
type Intent int

const (
	// Finishing ends the grant after the owner's work is done: an ack, or leaving a round.
	Finishing Intent = iota
	// Upgrading replaces the token, while the owner continues to rely on the hold.
	Upgrading
	intents
)

// OpenGrant is an open grant, with the key that it had when a check began.
type OpenGrant struct {
	Grant *Grant
	Key   Key
}

// checkOf returns the part of a request that checks grants.
func checkOf(asked []OpenGrant) []*conclavev1.Grant {
	check := slices.Grow([]*conclavev1.Grant(nil), len(asked))
	for _, b := range asked {
		check = append(check, b.Key.Proto())
	}
	return check
}

// Table has the grants of a session.
type Table struct {
	mu   sync.Mutex // protects the fields below
	open map[Key][]*Grant
	lost []lostGrant // oldest first
}

type lostGrant struct {
	key   Key
	cause error
}

// newGrant returns a grant that is in no table. checkDeadline cancels its context if its time has passed.
func newGrant(parent context.Context, key Key, checkDeadline func()) *Grant {
	ctx, cancel := context.WithCancelCause(parent)
	return &Grant{Key: key, Ctx: &liveContext{ctx, checkDeadline}, cancel: cancel}
}

// add records a grant and returns it. Other goroutines can use it from then on.
func (g *Table) add(added *Grant) *Grant {
	key := added.Key
	g.mu.Lock()
	defer g.mu.Unlock()
	if i := slices.IndexFunc(g.lost, func(l lostGrant) bool { return l.key == key }); i >= 0 {
		added.cancel(g.lost[i].cause)
		return added
	}
	g.list(added)
	return added
}

// list puts a grant on the list of open ones.
func (g *Table) list(added *Grant) {
	if g.open == nil {
		g.open = make(map[Key][]*Grant)
	}
	g.open[added.Key] = append(g.open[added.Key], added)
}

// keyOf returns the current key of a grant.
func (g *Table) keyOf(of *Grant) Key {
	g.mu.Lock()
	defer g.mu.Unlock()
	return of.Key
}

// Rename gives a grant a new key, and reports whether it is still open.
func (g *Table) Rename(of *Grant, key Key) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Contains(g.open[of.Key], of) {
		return false
	}
	if of.Key == key {
		return true
	}
	g.drop(of)
	of.Key = key
	if i := slices.IndexFunc(g.lost, func(l lostGrant) bool { return l.key == key }); i >= 0 {
		of.cancel(g.lost[i].cause)
		return true
	}
	g.list(of)
	return true
}

// drop takes a grant off the list of open ones.
func (g *Table) drop(gone *Grant) {
	rest := slices.DeleteFunc(g.open[gone.Key], func(other *Grant) bool { return other == gone })
	if len(rest) == 0 {
		delete(g.open, gone.Key)
	} else {
		g.open[gone.Key] = rest
	}
}

// remove ends a grant that its owner released.
func (g *Table) remove(gone *Grant, cause error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.drop(gone)
	gone.cancel(cause)
}

// Lose ends the grants with that key, now or when they are added.
func (g *Table) Lose(key Key, cause error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, lost := range g.open[key] {
		lost.cancel(cause)
	}
	delete(g.open, key)
	if len(g.lost) == lostMemory {
		g.lost = slices.Delete(g.lost, 0, 1)
	}
	g.lost = append(g.lost, lostGrant{key, cause})
}

// Snapshot returns all open grants.
func (g *Table) Snapshot() []OpenGrant {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := make([]OpenGrant, 0, len(g.open))
	for key, same := range g.open {
		for _, open := range same {
			all = append(all, OpenGrant{open, key})
		}
	}
	return all
}

// Intend announces a request, so that a check does not mistake its effect for a loss. The caller
// calls done after it has recorded the outcome; further calls do nothing.
func (g *Table) Intend(of *Grant, what Intent) (done func()) { return g.IntendAll([]*Grant{of}, what) }

// IntendAll is Intend for a request about several grants.
func (g *Table) IntendAll(all []*Grant, what Intent) (done func()) {
	count := func(n int) {
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, of := range all {
			of.pending[what] += n
		}
	}
	count(1)
	return sync.OnceFunc(func() { count(-1) })
}

// Finding is what it means for a grant that the service no longer has its key.
type Finding int

const (
	Ended        Finding = iota // it was lost, and has been ended
	Irrelevant                  // its owner no longer relies on that key
	Inconclusive                // it is either lost or upgraded
)

// EndIfLost ends a grant that the service no longer has, unless its owner may be the reason.
func (g *Table) EndIfLost(b OpenGrant, cause error) Finding {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case !slices.Contains(g.open[b.Key], b.Grant), b.Grant.pending[Finishing] > 0:
		return Irrelevant
	case b.Grant.pending[Upgrading] > 0:
		return Inconclusive
	}
	g.drop(b.Grant)
	b.Grant.cancel(cause)
	return Ended
}

// CurrentKey returns the key of a grant that may be renamed.
func (g *Grant) CurrentKey() Key { return g.session.Grants.keyOf(g) }

// End ends a grant that its owner has released or given up. It sends nothing.
func (g *Grant) End(cause error) { g.session.Grants.remove(g, cause) }

// Err returns the reason why the grant ended, or nil if it has not.
func (g *Grant) Err() error {
	if g.Ctx.Err() == nil {
		return nil
	}
	return context.Cause(g.Ctx)
}

// Lost returns why the grant ended, or nil if it has not, or the program closed its session.
func (g *Grant) Lost() error {
	if lost := g.Err(); !errors.Is(lost, fault.ErrSessionClosed) {
		return lost
	}
	return nil
}

// Outlasted returns a loss if the grant was held until a close, and hold-until has passed since.
func (g *Grant) Outlasted() error {
	closed := g.Err()
	if !fault.Is(closed, fault.SessionClosed, fault.Closed) || !g.session.Deadline.Lapsed() {
		return nil
	}
	return g.session.client.Errors.Of(fault.Info{Reason: fault.SessionExpired, Message: "the session expired before the function returned", Cause: closed})
}

// LostUnderCode returns the loss of a grant whose function has just returned, or nil.
func (g *Grant) LostUnderCode() error { return cmp.Or(g.Outlasted(), g.Lost()) }
