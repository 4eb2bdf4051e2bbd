package sqlfence

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
)

// advanceRounds is how often a successor waits for the idle timeout before it gives up.
const advanceRounds = 5

// advances maps an advanceKey to its *advance. All fences share it, so that those of one database
// record a token only once.
var advances sync.Map

type advanceKey struct {
	db *sql.DB
	stamp
}

// advance is the recording of one token. It is kept until its grant ends.
type advance struct {
	key  advanceKey
	done chan struct{}
	// recorded may be read once done is closed.
	recorded bool
	// unwatch stops waiting for the end of the grant. It is set with recorded.
	unwatch func() bool
}

// Advance records the holder's token in a transaction of its own, after waiting for the open
// transactions of earlier holders. After the idle timeout, it closes their connections, so ctx must last
// longer than that. It never lowers the recorded token. Once it has succeeded,
// further calls for the same hold or term send nothing.
//
// Tx calls it. Code that owns its transaction calls it before that transaction begins, and then
// calls Check, which is what rejects a former holder.
func (f *Fence) Advance(ctx context.Context, h Holder) error {
	_, err := f.advanceAll(ctx, h)
	return err
}

func (f *Fence) advanceAll(ctx context.Context, h Holder) ([]grant, error) {
	all, err := f.describe(h)
	for i := 0; err == nil && i < len(all); i++ {
		err = f.advance(ctx, all[i])
	}
	return all, err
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
	if a := f.recorded(g); a != nil {
		return a, false
	}
	key := advanceKey{f.db, g.stamp}
	stored, joined := advances.LoadOrStore(key, &advance{key: key, done: make(chan struct{})})
	return stored.(*advance), !joined
}

// recorded returns the grant's advance if that has succeeded, and otherwise nil.
func (f *Fence) recorded(g grant) *advance {
	stored, _ := advances.Load(advanceKey{f.db, g.stamp})
	if a, ok := stored.(*advance); ok {
		select {
		case <-a.done:
			if a.recorded {
				return a
			}
		default:
		}
	}
	return nil
}

func (f *Fence) record(ctx context.Context, g grant, a *advance) error {
	defer func() {
		if !a.recorded {
			a.forget()
		}
		close(a.done)
	}()
	statement := advanceMySQL
	if f.dialect == Postgres {
		statement = advancePostgres
	}
	err := f.inherit(ctx, g)
	var found row
	if err == nil && g.isGroup() { // the statement would wait for the transactions of the other partitions
		found, err = peek(ctx, f.db, g)
	}
	if err == nil && g.follows(found) {
		err = statement(ctx, f.db, g)
	}
	if err != nil {
		return fmt.Errorf("sqlfence: recording the token (this needs the table conclave_fence, and a database of the dialect %q): %w", f.dialect, err)
	}
	a.recorded, a.unwatch = true, context.AfterFunc(g.holder.Context(), a.forget)
	return nil
}

// forget leaves a later advance of the same grant in place.
func (a *advance) forget() { advances.CompareAndDelete(a.key, a) }
