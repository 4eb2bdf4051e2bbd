package budget

import (
	"cmp"
	"strings"
	"sync"
)

// A full budget is fair between the namespaces that use ReserveFor. Requests are counted by namespace
// only once half of the budget is in use, so an ordinary load pays nothing. When it is full, a namespace
// with few of those requests may use a reserve of a quarter of the limits. A single namespace has at
// least half of the budget by then, and so never gets the reserve.

// usage is a number of requests and their bytes.
type usage struct{ open, bytes int64 }

// shares has the counted requests by namespace.
type shares struct {
	mu sync.Mutex
	of map[string]usage
}

func (s *shares) addLocked(namespace string, open, bytes int64) {
	own := s.of[namespace]
	own.open, own.bytes = own.open+open, own.bytes+bytes
	if own.open == 0 {
		delete(s.of, namespace)
		return
	}
	if s.of == nil {
		s.of = make(map[string]usage)
	}
	s.of[namespace] = own
}

// Claim is one reserved request.
type Claim struct {
	budget    *Budget
	bytes     int
	counted   bool
	namespace string
}

// Namespace returns the name in a request's namespace field, which may be empty or have an ID.
func Namespace(field string) string {
	name, _, _ := strings.Cut(field, "@")
	return cmp.Or(name, "default")
}

// ReserveFor is Reserve for one request of a namespace. It calls namespace only under load.
func (b *Budget) ReserveFor(bytes int, namespace func() string) (Claim, bool) {
	return b.claim(bytes, namespace, false)
}

// ReserveUncounted is Reserve within the half of the budget in which namespaces do not matter. If it
// fails, each request needs ReserveFor.
func (b *Budget) ReserveUncounted(count, bytes int) bool {
	if b == nil {
		return true
	}
	if b.open.Load()+int64(count) > b.most/2 || b.bytes.Load()+int64(bytes) > b.mostBytes/2 {
		return false
	}
	b.Force(count, bytes)
	return true
}

// ForceFor is Force for one request of a namespace.
func (b *Budget) ForceFor(bytes int, namespace func() string) Claim {
	c, _ := b.claim(bytes, namespace, true)
	return c
}

// FitsFor reports whether ReserveFor would accept a request.
func (b *Budget) FitsFor(bytes int, namespace func() string) bool {
	if b.Fits(bytes) {
		return true
	}
	c, ok := b.ReserveFor(bytes, namespace)
	c.Release()
	return ok
}

// MayFit reports whether ReserveFor would accept a request of an idle namespace.
func (b *Budget) MayFit(bytes int) bool { return b.Fits(bytes) || b.withinShare(usage{}, int64(bytes)) }

func (b *Budget) claim(bytes int, namespace func() string, force bool) (Claim, bool) {
	if b == nil {
		return Claim{}, true
	}
	c := Claim{budget: b, bytes: bytes}
	if b.ReserveUncounted(1, bytes) {
		return c, true
	}
	c.counted, c.namespace = true, strings.Clone(namespace()) // the name may share the memory of its request
	b.shares.mu.Lock()
	defer b.shares.mu.Unlock()
	if !force && !b.Fits(bytes) && !b.withinShare(b.shares.of[c.namespace], int64(bytes)) {
		return Claim{}, false
	}
	b.Force(1, bytes)
	b.shares.addLocked(c.namespace, 1, int64(bytes))
	return c, true
}

// withinShare reports whether a namespace may use the reserve for a request. It gets at most half
// of what is left, so that there is room for the next namespace.
func (b *Budget) withinShare(own usage, bytes int64) bool {
	left := func(most, used int64) int64 { return (most - max(used, most) + most/4) / 2 }
	return own.open < left(b.most, b.open.Load()) && own.bytes+bytes <= left(b.mostBytes, b.bytes.Load())
}

// Release releases the request. It does nothing for the zero Claim.
func (c Claim) Release() {
	c.budget.Release(1, c.bytes)
	c.ReleaseShare()
}

// ReleaseShare replaces Release for a caller that releases many requests with one Budget.Release.
func (c Claim) ReleaseShare() {
	if c.counted {
		c.budget.shares.mu.Lock()
		defer c.budget.shares.mu.Unlock()
		c.budget.shares.addLocked(c.namespace, -1, -int64(c.bytes))
	}
}
