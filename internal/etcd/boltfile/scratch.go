package boltfile

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"

	"github.com/cockroachdb/pebble/v2"
)

// scratch sorts more records than fit into memory, in a directory that it removes.
type scratch struct {
	dir string
	db  *pebble.DB
	// failed ends with the first error of a background write.
	failed context.Context
}

const (
	// batchBytes is how much is kept in memory before it goes to the store.
	batchBytes = 4 << 20
	// tableBytes is how much goes to the store before it is written to disk.
	tableBytes = 12 << 20
)

// newScratch makes a store in a new directory below dir.
func newScratch(dir string) (*scratch, error) {
	own, err := os.MkdirTemp(dir, "conclave-sort-")
	if err != nil {
		return nil, err
	}
	failed, cancel := context.WithCancelCause(context.Background())
	fail := func(err error) { cancel(fmt.Errorf("cannot write temporary files in %s: %w", own, err)) }
	db, err := pebble.Open(own, &pebble.Options{
		DisableWAL:   true,
		MemTableSize: 16 << 20,
		Logger:       silent{fail},
		// Pebble retries a failed write forever, so a commit that waited for one would never
		// return. The loader waits instead.
		MemTableStopWritesThreshold: 1 << 20,
		L0StopWritesThreshold:       math.MaxInt32,
		EventListener:               &pebble.EventListener{BackgroundError: fail},
	})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(own))
	}
	return &scratch{dir: own, db: db, failed: failed}, nil
}

func (s *scratch) close() error { return errors.Join(s.db.Close(), os.RemoveAll(s.dir)) }

// loader puts many records into a scratch store.
type loader struct {
	ctx   context.Context
	to    *scratch
	batch *pebble.Batch
	// unwritten counts the bytes since the last write to disk began. That write closes written.
	unwritten int
	written   <-chan struct{}
}

func (s *scratch) load(ctx context.Context) *loader {
	return &loader{ctx: ctx, to: s, batch: s.db.NewBatch()}
}

func (l *loader) set(key, value []byte) error {
	if err := l.batch.Set(key, value, nil); err != nil {
		return err
	}
	return l.flush(batchBytes)
}

func (l *loader) remove(key []byte) error {
	if err := l.batch.Delete(key, nil); err != nil {
		return err
	}
	return l.flush(batchBytes)
}

// flush gives the batch to the store if it has at least some bytes.
func (l *loader) flush(least int) error {
	if l.batch.Len() < least {
		return nil
	}
	if err := l.ctx.Err(); err != nil {
		return err
	}
	l.unwritten += l.batch.Len()
	if err := l.batch.Commit(pebble.NoSync); err != nil {
		return err
	}
	l.batch = l.to.db.NewBatch()
	if l.unwritten < tableBytes {
		return nil
	}
	return l.write()
}

// write begins a write to disk when the one before has ended.
func (l *loader) write() (err error) {
	if l.written != nil {
		select {
		case <-l.written:
		case <-l.to.failed.Done():
		case <-l.ctx.Done():
			return l.ctx.Err()
		}
	}
	if err := context.Cause(l.to.failed); err != nil {
		return err
	}
	l.unwritten = 0
	l.written, err = l.to.db.AsyncFlush()
	return err
}

// silent is a log for nobody.
type silent struct{ fail func(error) }

func (silent) Infof(string, ...any)  {}
func (silent) Errorf(string, ...any) {}

// Fatalf ends the load instead of the process.
func (s silent) Fatalf(format string, args ...any) { s.fail(fmt.Errorf(format, args...)) }
