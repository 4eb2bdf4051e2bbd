package budget

import (
	"container/list"
	"context"
	"sync"
	"sync/atomic"
)

// pool is memory for large messages, which wait for it in order of arrival. An empty pool admits any size. Unlike a
// semaphore, it takes no lock while nobody waits.
type pool struct {
	most    int64
	used    atomic.Int64
	waiting atomic.Int64

	mu    sync.Mutex
	queue list.List // of *waiter
}

type waiter struct {
	// cost is asked when the waiter is first in line.
	cost    func() int
	granted chan Hold
}

// Hold is memory for a message. The zero value holds nothing.
type Hold struct {
	pool  *pool
	bytes int
}

// Release returns the memory. It must be called once.
func (h Hold) Release() {
	if h.pool == nil {
		return
	}
	if h.pool.used.Add(-int64(h.bytes)); h.pool.waiting.Load() > 0 {
		h.pool.update(func() {})
	}
}

func (p *pool) force(bytes int) Hold {
	p.used.Add(int64(bytes))
	return Hold{p, bytes}
}

func (p *pool) try(bytes int) (Hold, bool) {
	if p.waiting.Load() > 0 {
		return Hold{}, false
	}
	return p.take(bytes)
}

func (p *pool) take(bytes int) (Hold, bool) {
	for {
		used := p.used.Load()
		if used > 0 && used+int64(bytes) > p.most {
			return Hold{}, false
		}
		if p.used.CompareAndSwap(used, used+int64(bytes)) {
			return Hold{p, bytes}, true
		}
	}
}

// wait waits for memory until ctx is done.
func (p *pool) wait(ctx context.Context, cost func() int) (Hold, error) {
	w := &waiter{cost: cost, granted: make(chan Hold, 1)}
	var place *list.Element
	p.update(func() {
		place = p.queue.PushBack(w)
		p.waiting.Add(1)
	})
	select {
	case hold := <-w.granted:
		return hold, nil
	case <-ctx.Done():
	}
	p.update(func() { p.queue.Remove(place) }) // does nothing if it was granted meanwhile
	if len(w.granted) > 0 {
		return <-w.granted, nil
	}
	return Hold{}, context.Cause(ctx)
}

// update changes the queue, and grants memory to those at its front.
func (p *pool) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	for first := p.queue.Front(); first != nil; first = p.queue.Front() {
		w := first.Value.(*waiter)
		hold, ok := p.take(w.cost())
		if !ok {
			break
		}
		p.queue.Remove(first)
		w.granted <- hold
	}
	p.waiting.Store(int64(p.queue.Len()))
}

// Turns limits how many pages are read at once, because the size of a page is not known before.
// A turn lasts only while the node reads, never while it waits for a client. Nil has no limit.
type Turns struct{ free chan struct{} }

// Enter waits for a turn, which Leave ends. It returns ErrOverloaded if ctx is done first.
func (t *Turns) Enter(ctx context.Context) error {
	if t == nil {
		return nil
	}
	select {
	case t.free <- struct{}{}:
		return nil
	default:
	}
	select {
	case t.free <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ErrOverloaded
	}
}

// Leave ends a turn.
func (t *Turns) Leave() {
	if t != nil {
		<-t.free
	}
}
