package quota

import (
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Tenant is a namespace that the monitor follows. It is safe for concurrent use.
type Tenant struct {
	record  atomic.Pointer[logv1.Namespace]
	monitor *Monitor
	size    size
	writes  bucket
	// throttled is when the bucket was last empty, nil if it never was.
	throttled atomic.Pointer[time.Time]
	// rejectedBySize and rejectedByWrites count the commands that this node rejected.
	rejectedBySize, rejectedByWrites atomic.Int64
}

func (t *Tenant) quota() *logv1.Quota {
	if t == nil {
		return nil
	}
	return t.record.Load().GetQuota()
}

// OverSize reports whether the namespace is over its size quota. The tenant may be nil.
func (t *Tenant) OverSize() bool {
	return t != nil && t.size.exceeded.Load() && t.exceeds(t.size.used.Load(), 100)
}

// coordinationPercent is the part of its quota that a namespace's locks, terms and instances can always take.
const coordinationPercent = 50

// RejectsLocks reports whether the namespace is over its size quota, and its locks, terms and instances take much
// of it. The tenant may be nil.
func (t *Tenant) RejectsLocks() bool {
	return t.OverSize() && t.exceeds(t.size.coordination.Load(), coordinationPercent)
}

// FarOverSize reports whether the namespace is over its size quota by that part. The locks of etcd's clients are keys, and
// cannot be measured apart, but little else is added beyond the quota. The tenant may be nil.
func (t *Tenant) FarOverSize() bool {
	return t.OverSize() && t.exceeds(t.size.settled.Load(), 100+coordinationPercent)
}

// TakeWrite takes a token of the write quota, or returns the time until the next one. It does neither
// without such a quota. The tenant may be nil.
func (t *Tenant) TakeWrite() (taken bool, wait time.Duration) {
	rate := t.quota().GetMaxWrites()
	if rate <= 0 {
		return false, 0
	}
	if wait = t.writes.take(rate, time.Now()); wait > 0 {
		t.throttled.Store(new(time.Now()))
		t.monitor.alarmed.LoadOrStore(t, nil)
	}
	return wait == 0, wait
}

// throttleLasts is how long a namespace counts as throttled after its bucket was empty.
const throttleLasts = 10 * time.Second

// Throttled reports whether the namespace has recently exceeded its write quota at this node. The tenant may be nil.
func (t *Tenant) Throttled() bool {
	if t.quota().GetMaxWrites() <= 0 {
		return false
	}
	at := t.throttled.Load()
	return at != nil && time.Since(*at) < throttleLasts
}

// RefundWrite returns a token.
func (t *Tenant) RefundWrite() { t.writes.refund() }

// RejectBySize counts a rejection by the size quota, and returns its error.
func (t *Tenant) RejectBySize() error {
	t.rejectedBySize.Add(1)
	return &api.QuotaError{Message: fmt.Sprintf("namespace %q uses %d bytes and is over its size quota of %d; finish jobs, delete and compact, or raise --max-size",
		t.record.Load().GetName(), t.size.used.Load(), t.quota().GetMaxBytes())}
}

// RejectLocks counts a rejection for RejectsLocks, and returns its error.
func (t *Tenant) RejectLocks() error {
	t.rejectedBySize.Add(1)
	return &api.QuotaError{Message: fmt.Sprintf("namespace %q is over its size quota of %d bytes, and its locks, terms and instances take more than half of that; release some, or raise --max-size",
		t.record.Load().GetName(), t.quota().GetMaxBytes())}
}

// RejectByWrites counts a rejection by the write quota, and returns its error.
func (t *Tenant) RejectByWrites(wait time.Duration) error {
	t.rejectedByWrites.Add(1)
	return &api.QuotaError{RetryAfter: wait, Message: fmt.Sprintf(
		"namespace %q is over its write quota of %d per second (--max-writes)", t.record.Load().GetName(), t.quota().GetMaxWrites())}
}

// bucket is a token bucket that holds the tokens of one second. The zero value is full.
type bucket struct {
	mu sync.Mutex
	// spent is how many tokens were missing at the time at.
	spent float64
	at    time.Time
}

// take takes a token at a rate per second. If there is none, it returns how long the next one takes.
func (b *bucket) take(rate int64, now time.Time) (wait time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	perSecond := float64(rate)
	if now.After(b.at) {
		b.spent, b.at = max(0, min(b.spent, perSecond)-now.Sub(b.at).Seconds()*perSecond), now
	}
	if missing := b.spent + 1 - perSecond; missing > 0 {
		return time.Duration(math.Ceil(missing/perSecond*1000)) * time.Millisecond
	}
	b.spent++
	return 0
}

// refund returns the token of a command that was not queued.
func (b *bucket) refund() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spent = max(0, b.spent-1)
}
