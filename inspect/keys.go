package inspect

import (
	"context"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/pause"
)

// keysRestFactor is restFactor for a count of keys, which also reads from disk.
const keysRestFactor = 500

// KeyCounter counts the keys of namespaces in the background, and only while someone asks. It is safe for
// concurrent use.
type KeyCounter struct {
	from   Querier
	log    zerolog.Logger
	wanted chan cluster.Namespace

	mu     sync.Mutex // protects counts
	counts map[uint32]int64
}

// NewKeyCounter returns a counter that does nothing before Run.
func NewKeyCounter(from Querier, log zerolog.Logger) *KeyCounter {
	return &KeyCounter{from: from, log: log, wanted: make(chan cluster.Namespace, 1), counts: make(map[uint32]int64)}
}

// Count returns the last count of a namespace's keys, if there is one, and requests another.
func (c *KeyCounter) Count(where cluster.Namespace) (keys int64, known bool) {
	select {
	case c.wanted <- where:
	default:
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	keys, known = c.counts[where.ID]
	return keys, known
}

// Run counts until ctx is done.
func (c *KeyCounter) Run(ctx context.Context) {
	for rest := (pace{least: time.Second, factor: keysRestFactor}); ; {
		select {
		case <-ctx.Done():
			return
		case where := <-c.wanted:
			began := time.Now()
			c.count(ctx, where)
			pause.For(ctx, rest.after(time.Since(began)))
		}
	}
}

func (c *KeyCounter) count(ctx context.Context, where cluster.Namespace) {
	r := Reader{ctx: ctx, from: c.from, where: where}
	keys := r.countKeys()
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.err != nil {
		c.log.Debug().Err(r.err).Str("namespace", where.Name).Msg("cannot count the keys")
		delete(c.counts, where.ID)
		return
	}
	c.counts[where.ID] = keys
}
