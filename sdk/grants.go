package conclave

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

// grantKey identifies a grant: a mutex, an election or a job, and its token.
type grantKey struct {
	kind  conclavev1.Lost_Kind
	name  string
	token int64
	job   uint64
	slot  uint32 // of a hold that shares a mutex
}

// kindName returns the kind for a message, e.g. "mutex".
func (k grantKey) kindName() string {
	return strings.ToLower(strings.TrimPrefix(k.kind.String(), "KIND_"))
}

// grant is the common part of holds, terms and claims: a context that is canceled
// when the session ends, when the grant is lost, or when its owner releases it.
type grant struct {
	session *liveSession
	key     grantKey // that of a hold changes, see rename
	ctx     context.Context
	cancel  context.CancelCauseFunc
	// pending counts the owner's requests in flight that may end or replace the token. It is
	// protected by grants.mu.
	pending [intents]int
	// code is the block that runs or ran under it, if any.
	code atomic.Pointer[block]
	once sync.Once // guards the release
	// discarded is set once the release of a grant that has ended early is arranged.
	discarded atomic.Bool
}

// intent is what a request of its owner does to a grant.
type intent int

const (
	// finishing ends the grant after the owner's work is done: an ack, or leaving a round.
	finishing intent = iota
	// upgrading replaces the token, while the owner continues to rely on the hold.
	upgrading
	intents
)

// belief is an open grant, with the key that it had when a check began.
type belief struct {
	grant *grant
	key   grantKey
}

// checkOf returns the part of a request that checks grants.
func checkOf(asked []belief) []*conclavev1.Grant {
	check := slices.Grow([]*conclavev1.Grant(nil), len(asked))
	for _, b := range asked {
		k := b.key
		check = append(check, &conclavev1.Grant{Kind: k.kind, Name: k.name, Token: k.token, JobId: k.job, Slot: k.slot})
	}
	return check
}

// grants are those of a session.
type grants struct {
	mu   sync.Mutex // protects the fields below
	open map[grantKey][]*grant
	// named counts the keys in open by their resource.
	named map[grantName]int
	lost  []lostGrant // oldest first
}

// grantName identifies the resource of a grant.
type grantName struct {
	kind conclavev1.Lost_Kind
	name string
}

type lostGrant struct {
	key   grantKey
	cause error
}

// add records a grant. ask cancels its context if its time has passed.
func (g *grants) add(parent context.Context, key grantKey, ask func()) *grant {
	ctx, cancel := context.WithCancelCause(parent)
	added := &grant{key: key, ctx: &liveContext{ctx, ask}, cancel: cancel}
	g.mu.Lock()
	defer g.mu.Unlock()
	if i := slices.IndexFunc(g.lost, func(l lostGrant) bool { return l.key == key }); i >= 0 {
		cancel(g.lost[i].cause)
		return added
	}
	g.list(added)
	return added
}

// list puts a grant on the list of open ones.
func (g *grants) list(added *grant) {
	if g.open == nil {
		g.open, g.named = make(map[grantKey][]*grant), make(map[grantName]int)
	}
	key := added.key
	if len(g.open[key]) == 0 {
		g.named[grantName{key.kind, key.name}]++
	}
	g.open[key] = append(g.open[key], added)
}

// unlist takes all grants with a key off the list of open ones.
func (g *grants) unlist(key grantKey) {
	if len(g.open[key]) == 0 {
		return
	}
	delete(g.open, key)
	name := grantName{key.kind, key.name}
	if g.named[name]--; g.named[name] == 0 {
		delete(g.named, name)
	}
}

// keyOf returns the current key of a grant.
func (g *grants) keyOf(of *grant) grantKey {
	g.mu.Lock()
	defer g.mu.Unlock()
	return of.key
}

// rename gives a grant a new key, and reports whether it is still open.
func (g *grants) rename(of *grant, key grantKey) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !slices.Contains(g.open[of.key], of) {
		return false
	}
	if of.key == key {
		return true
	}
	g.drop(of)
	of.key = key
	if i := slices.IndexFunc(g.lost, func(l lostGrant) bool { return l.key == key }); i >= 0 {
		of.cancel(g.lost[i].cause)
		return true
	}
	g.list(of)
	return true
}

// drop takes a grant off the list of open ones.
func (g *grants) drop(gone *grant) {
	rest := slices.DeleteFunc(g.open[gone.key], func(other *grant) bool { return other == gone })
	if len(rest) == 0 {
		g.unlist(gone.key)
	} else {
		g.open[gone.key] = rest
	}
}

// remove ends a grant that its owner released.
func (g *grants) remove(gone *grant, cause error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.drop(gone)
	gone.cancel(cause)
}

// lose ends the grants with that key, now or when they are added.
func (g *grants) lose(key grantKey, cause error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, lost := range g.open[key] {
		lost.cancel(cause)
	}
	g.unlist(key)
	if len(g.lost) == lostMemory {
		g.lost = slices.Delete(g.lost, 0, 1)
	}
	g.lost = append(g.lost, lostGrant{key, cause})
}

// has reports whether the session has a grant of that kind and name.
func (g *grants) has(kind conclavev1.Lost_Kind, name string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.named[grantName{kind, name}] > 0
}

// beliefs returns all open grants.
func (g *grants) beliefs() []belief {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := make([]belief, 0, len(g.open))
	for key, same := range g.open {
		for _, open := range same {
			all = append(all, belief{open, key})
		}
	}
	return all
}

// intend announces a request, so that a check does not mistake its effect for a loss. The caller
// calls done after it has recorded the outcome; further calls do nothing.
func (g *grants) intend(of *grant, what intent) (done func()) { return g.intendAll([]*grant{of}, what) }

// intendAll is intend for a request about several grants.
func (g *grants) intendAll(all []*grant, what intent) (done func()) {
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

// finding is what it means for a grant that the service no longer has its key.
type finding int

const (
	refuted      finding = iota // it is lost
	irrelevant                  // its owner no longer relies on that key
	inconclusive                // it is either lost or upgraded
)

// refute ends a grant that the service no longer has, unless its owner may be the reason.
func (g *grants) refute(b belief, cause error) finding {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case !slices.Contains(g.open[b.key], b.grant), b.grant.pending[finishing] > 0:
		return irrelevant
	case b.grant.pending[upgrading] > 0:
		return inconclusive
	}
	g.drop(b.grant)
	b.grant.cancel(cause)
	return refuted
}

// currentKey returns the key of a grant that may be renamed.
func (g *grant) currentKey() grantKey { return g.session.grants.keyOf(g) }

// end ends a grant that its owner has released or given up. It sends nothing.
func (g *grant) end(cause error) { g.session.grants.remove(g, cause) }

// err returns the reason why the grant ended, or nil if it has not.
func (g *grant) err() error {
	if g.ctx.Err() == nil {
		return nil
	}
	return context.Cause(g.ctx)
}

// lost returns why the grant ended, or nil if it has not, or the program closed its session.
func (g *grant) lost() error {
	if lost := g.err(); !errors.Is(lost, fault.ErrSessionClosed) {
		return lost
	}
	return nil
}

// outlasted returns a loss if the grant was held until a close, and hold-until has passed since.
func (g *grant) outlasted() error {
	closed := g.err()
	if !fault.Is(closed, fault.SessionClosed, fault.Closed) || !g.session.deadline.lapsed() {
		return nil
	}
	return fault.Info{Reason: fault.SessionExpired, Message: "the session expired before the function returned", Cause: closed}.Err()
}

// lostUnderCode returns the loss of a grant whose function has just returned, or nil.
func (g *grant) lostUnderCode() error { return cmp.Or(g.outlasted(), g.lost()) }

// deriveContext returns a copy of ctx that is also canceled when the grant ends.
func (g *grant) deriveContext(ctx context.Context) (both context.Context, stop func()) {
	return within(ctx, g.ctx)
}
