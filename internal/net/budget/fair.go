package budget

import (
	"cmp"
	"strings"
	"sync"
	"time"
)

// A full budget is fair between the namespaces that use ReserveFor. Requests are counted by namespace
// only once half of the budget is in use, so an ordinary load pays nothing. When it is full, a namespace
// with few of those requests may use a reserve of a quarter of the limit. A single namespace has at
// least half of the budget by then, and so never gets the reserve.

// shares has the counted bytes by namespace.
type shares struct {
	mu sync.Mutex
	of map[string]int64
}

func (s *shares) addLocked(namespace string, bytes int64) {
	if s.of == nil {
		s.of = make(map[string]int64)
	}
	if s.of[namespace] += bytes; s.of[namespace] == 0 {
		delete(s.of, namespace)
	}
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

// ReserveUncounted reserves bytes within the half of the budget in which namespaces do not matter. If it
// fails, each request needs ReserveFor.
func (b *Budget) ReserveUncounted(bytes int) bool {
	if b.used.Load()+int64(bytes) > b.most/2 {
		return false
	}
	b.Force(bytes)
	return true
}

// ReserveFor claims bytes for one request of a namespace. It calls namespace only under load.
func (b *Budget) ReserveFor(bytes int, namespace func() string) (Claim, bool) {
	return b.reserveLeaving(0, bytes, namespace)
}

// reserveLeaving is ReserveFor, except that the budget counts as full while less than spare bytes would be left.
func (b *Budget) reserveLeaving(spare, bytes int, namespace func() string) (Claim, bool) {
	c := Claim{budget: b, bytes: bytes}
	if b.ReserveUncounted(bytes) {
		return c, true
	}
	c.counted, c.namespace = true, strings.Clone(namespace()) // the name may share the memory of its request
	b.shares.mu.Lock()
	defer b.shares.mu.Unlock()
	if !b.Fits(bytes+spare) && !b.withinShare(b.shares.of[c.namespace]+int64(bytes)) {
		b.rejected.Store(time.Now().UnixNano())
		return Claim{}, false
	}
	b.Force(bytes)
	b.shares.addLocked(c.namespace, int64(bytes))
	return c, true
}

// withinShare reports whether a namespace may use the reserve to have so many bytes. It gets at most half
// of what is left, so that there is room for the next namespace.
func (b *Budget) withinShare(bytes int64) bool {
	return bytes <= (b.most-max(b.used.Load(), b.most)+b.most/4)/2
}

// resize changes the bytes of a claim, even if they exceed the budget.
func (c *Claim) resize(bytes int) {
	c.budget.Force(bytes - c.bytes)
	c.count(bytes - c.bytes)
	c.bytes = bytes
}

// Release releases the request. It does nothing for the zero Claim.
func (c Claim) Release() {
	if c.budget != nil {
		c.budget.Release(c.bytes)
		c.ReleaseShare()
	}
}

// ReleaseShare replaces Release for a caller that releases many requests with one Budget.Release.
func (c Claim) ReleaseShare() { c.count(-c.bytes) }

func (c Claim) count(bytes int) {
	if c.counted {
		c.budget.shares.mu.Lock()
		defer c.budget.shares.mu.Unlock()
		c.budget.shares.addLocked(c.namespace, int64(bytes))
	}
}
