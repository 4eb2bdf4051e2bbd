package quota

import (
	"math"
	"sync"
	"time"
)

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
