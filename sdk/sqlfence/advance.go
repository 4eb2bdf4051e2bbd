package sqlfence

import (
	"context"
	"fmt"
)

// advance is the recording of one token. The fence keeps it until its grant ends.
type advance struct {
	done chan struct{}
	// recorded may be read once done is closed.
	recorded bool
	// unwatch stops waiting for the end of the grant.
	unwatch func() bool
}

// Advance records the holder's token in a transaction of its own, after waiting for the open
// transactions of earlier holders. It never lowers the recorded token. Once it has succeeded,
// further calls for the same hold or term send nothing.
//
// Tx calls it. Code that owns its transaction calls it before that transaction begins, and then
// calls Check, which is what rejects a former holder.
func (f *Fence) Advance(ctx context.Context, h Holder) error {
	g, err := f.describe(h)
	if err != nil {
		return err
	}
	return f.advance(ctx, g)
}

// advance records the token once for all concurrent callers. A second statement would wait for the
// holder's own transactions.
func (f *Fence) advance(ctx context.Context, g grant) error {
	for {
		a, first := f.join(g)
		if first {
			return f.record(ctx, g, a)
		}
		select {
		case <-a.done:
			if a.recorded {
				return nil
			}
		case <-ctx.Done():
			return fmt.Errorf("sqlfence: waiting for the token to be recorded: %w", context.Cause(ctx))
		}
	}
}

// join returns the grant's advance, and whether the caller must perform it.
func (f *Fence) join(g grant) (a *advance, first bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if a := f.advances[g.stamp]; a != nil {
		return a, false
	}
	a = &advance{done: make(chan struct{})}
	a.unwatch = context.AfterFunc(g.holder.Context(), func() { f.forget(g.stamp) })
	f.advances[g.stamp] = a
	return a, true
}

func (f *Fence) record(ctx context.Context, g grant, a *advance) error {
	defer func() {
		if !a.recorded {
			f.forget(g.stamp)
		}
		close(a.done)
	}()
	statement := advanceMySQL
	if f.dialect == Postgres {
		statement = advancePostgres
	}
	if err := statement(ctx, f.db, g); err != nil {
		return fmt.Errorf("sqlfence: recording the token (this needs the table conclave_fence, and a database of the dialect %q): %w", f.dialect, err)
	}
	a.recorded = true
	return nil
}

func (f *Fence) forget(s stamp) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if a := f.advances[s]; a != nil {
		a.unwatch()
		delete(f.advances, s)
	}
}
