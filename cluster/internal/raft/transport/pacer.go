package transport

import (
	"context"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// pacer limits the rate of bytes: each sender reserves the next free time slot and
// waits until it begins.
type pacer struct {
	perSecond int64 // zero or less: unlimited

	mu   sync.Mutex
	free time.Time // end of the last reserved slot
}

func newPacer(bytesPerSecond int64) *pacer { return &pacer{perSecond: bytesPerSecond} }

// reserve reserves the next slot for n bytes and returns how long until it begins.
func (p *pacer) reserve(now time.Time, n int) time.Duration {
	if p.perSecond <= 0 {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.free.Before(now) {
		p.free = now
	}
	ahead := p.free.Sub(now)
	seconds := float64(n) / float64(p.perSecond)
	p.free = p.free.Add(time.Duration(seconds * float64(time.Second)))
	return ahead
}

// wait blocks until n bytes may be sent or ctx is done.
func (p *pacer) wait(ctx context.Context, n int) error {
	if ahead := p.reserve(time.Now(), n); ahead > 0 {
		pause.For(ctx, ahead)
	}
	return ctx.Err()
}
