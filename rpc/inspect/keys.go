package inspect

import (
	"context"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
)

// A count of keys also reads from disk. keysRestFactor is restFactor for one namespace, and
// betweenCountsFactor for all of them together.
const (
	keysRestFactor      = 500
	betweenCountsFactor = 20
)

// recountAfter is the longest pause of a namespace whose count failed. The time until a timeout was not work.
const recountAfter = time.Minute

// KeyCounter counts the keys of namespaces in the background, and only while someone asks. It is safe for
// concurrent use.
type KeyCounter struct {
	from   Querier
	log    zerolog.Logger
	wanted chan api.Namespace

	mu     sync.Mutex // protects counts
	counts map[uint32]keyCount
}

type keyCount struct {
	keys  int64
	known bool
	due   time.Time
	pace  pace
}

// NewKeyCounter returns a counter that does nothing before Run.
func NewKeyCounter(from Querier, log zerolog.Logger) *KeyCounter {
	return &KeyCounter{from: from, log: log, wanted: make(chan api.Namespace, 1), counts: make(map[uint32]keyCount)}
}

// Count returns the last count of a namespace's keys, if there is one, and requests another if that is due.
func (c *KeyCounter) Count(where api.Namespace) (keys int64, known bool) {
	last := c.last(where)
	if !time.Now().Before(last.due) {
		select {
		case c.wanted <- where:
		default:
		}
	}
	return last.keys, last.known
}

func (c *KeyCounter) last(where api.Namespace) keyCount {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts[where.ID]
}

// Run counts until ctx is done.
func (c *KeyCounter) Run(ctx context.Context) {
	for rest := (pace{factor: betweenCountsFactor}); ; {
		select {
		case <-ctx.Done():
			return
		case where := <-c.wanted:
			if began := time.Now(); !began.Before(c.last(where).due) && c.count(ctx, where) {
				pause.For(ctx, rest.after(time.Since(began)))
			}
		}
	}
}

func (c *KeyCounter) count(ctx context.Context, where api.Namespace) (counted bool) {
	began, r := time.Now(), Reader{ctx: ctx, from: c.from, where: where}
	next := keyCount{keys: r.countKeys(), pace: pace{least: time.Second, factor: keysRestFactor, last: c.last(where).pace.last}}
	rest := next.pace.after(time.Since(began))
	if next.known = r.err == nil; !next.known {
		c.log.Debug().Err(r.err).Str("namespace", where.Name).Msg("cannot count the keys")
		rest = min(rest, recountAfter)
	}
	next.due = time.Now().Add(rest)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[where.ID] = next
	return next.known
}
