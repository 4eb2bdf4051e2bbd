package inspect

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
)

const (
	// maxCached and maxCachedBytes limit a Cache. Decoded results take a few times their encoded size.
	maxCached      = 256
	maxCachedBytes = 4 << 20
	// activeFor is how long a result is kept after its last use.
	activeFor = 5 * time.Second
	// maxShareFactor limits how much the other results in use extend the time that one is kept.
	maxShareFactor = 16
	// maxScans is how many results are computed at once.
	maxScans = 2
)

// Cache shares the results of scans between callers. It keeps a result so long that refreshing all
// results in use takes at most 1% of the time, or more if they are over maxShareFactor. The more a
// result costs, the less often it is refreshed. It is safe for concurrent use.
type Cache[Key comparable] struct {
	scans chan struct{}

	mu      sync.Mutex // protects entries, and their used and bytes
	entries map[Key]*cached
}

type cached struct {
	// busy holds a token while a caller uses the fields below it.
	busy   chan struct{}
	result proto.Message
	taken  time.Time
	pace   pace
	rest   time.Duration

	used  time.Time
	bytes int
}

// NewCache returns an empty cache.
func NewCache[Key comparable]() *Cache[Key] {
	return &Cache[Key]{scans: make(chan struct{}, maxScans), entries: make(map[Key]*cached)}
}

// Get returns the result for a key, and calls scan if there is none, it is due, or the caller accepts no
// stale one. The result must not be changed. Errors are not kept.
func (c *Cache[Key]) Get(ctx context.Context, key Key, stale bool, scan func() (proto.Message, error)) (proto.Message, error) {
	e, active := c.use(key)
	release, err := acquire(ctx, e.busy)
	if err != nil {
		return nil, err
	}
	defer release()
	if stale && e.result != nil && time.Since(e.taken) < e.rest*time.Duration(min(active, maxShareFactor)) {
		return e.result, nil
	}
	if release, err = acquire(ctx, c.scans); err != nil {
		return nil, err
	}
	defer release()
	began := time.Now()
	if e.result, err = scan(); err != nil {
		e.result = nil
		return nil, err
	}
	e.taken, e.rest = time.Now(), e.pace.after(time.Since(began))
	size := proto.Size(e.result)
	c.mu.Lock()
	defer c.mu.Unlock()
	e.bytes = size
	c.evict()
	return e.result, nil
}

func acquire(ctx context.Context, tokens chan struct{}) (release func(), err error) {
	select {
	case tokens <- struct{}{}:
		return func() { <-tokens }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// use returns the entry for a key, and the number of entries.
func (c *Cache[Key]) use(key Key) (*cached, int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.evict()
	e := c.entries[key]
	if e == nil {
		e = &cached{busy: make(chan struct{}, 1), pace: pace{factor: restFactor}}
		c.entries[key] = e
	}
	e.used = time.Now()
	return e, len(c.entries)
}

// evict removes the unused entries, and then the least recently used ones until the rest fits.
func (c *Cache[Key]) evict() {
	for {
		var oldest Key
		bytes, found := 0, false
		for key, e := range c.entries {
			if time.Since(e.used) > activeFor {
				delete(c.entries, key)
				continue
			}
			if bytes += e.bytes; !found || e.used.Before(c.entries[oldest].used) {
				oldest, found = key, true
			}
		}
		if len(c.entries) <= maxCached && bytes <= maxCachedBytes {
			return
		}
		delete(c.entries, oldest)
	}
}
