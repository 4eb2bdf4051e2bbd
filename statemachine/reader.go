package statemachine

import (
	"context"
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/statemachine/mvcc"
	"github.com/conclavehq/conclave/statemachine/store"
)

// reader is a query's view of a namespace after one commit.
type reader struct {
	view     *store.View
	kv       mvcc.Snapshot
	ns       keys.Namespace
	clock    core.Clock
	revision int64
	dropped  bool
	// restored reports whether the namespace is being restored.
	restored bool
	// restoration identifies the namespace's last restore, 0 if there was none.
	restoration uint64
	counts      *mvcc.Counts
	// keysChanged is as in namespace.
	keysChanged int64

	// ctx is the caller's, and stop is closed when the machine closes. Both stop long
	// reads.
	ctx  context.Context
	stop <-chan struct{}
	// stopped reports whether they have made the answer incomplete.
	stopped bool
}

var (
	_ core.Reader  = (*reader)(nil)
	_ mvcc.Skimmer = (*store.View)(nil)
)

func (m *Machine) newReader(ctx context.Context, view *store.View, ns keys.Namespace) *reader {
	rec, _ := loadNamespace(view, ns)
	return &reader{
		view: view, kv: mvcc.Read(view, ns), ns: ns,
		clock:    core.Clock(loadShard(view).GetClockMs() + rec.GetClockAheadMs()),
		revision: rec.GetRevision(), dropped: rec.GetDropped(), restored: restoring(rec.GetRestoration()),
		restoration: rec.GetRestoration().GetAttempt(), counts: &m.counts, keysChanged: rec.GetKeysChangedMs(),
		ctx: ctx, stop: m.open.Done(),
	}
}

// Namespace returns the query's namespace.
func (r *reader) Namespace() keys.Namespace { return r.ns }

// Recipes returns the list of all recipes.
func (r *reader) Recipes() *core.Catalog { return recipes.Catalog }

// Clock returns the namespace's clock of the last applied batch.
func (r *reader) Clock() core.Clock { return r.clock }

// Caller returns nobody: what a user may read is decided before a query is asked.
func (r *reader) Caller() core.Caller { return core.Caller{} }

// Revision returns the namespace's revision.
func (r *reader) Revision() core.Revision { return core.Revision(r.revision) }

// Get returns a record.
func (r *reader) Get(key []byte) []byte { return r.view.Get(key) }

// Scan visits records in key order.
func (r *reader) Scan(from, to []byte, visit func(key, value []byte) bool) {
	r.view.Scan(from, to, visit)
}

// Current returns the current version of a key.
func (r *reader) Current(key []byte) *logv1.KeyValue { return r.kv.Current(key) }

// Range answers a range read.
func (r *reader) Range(q *logv1.Range) (*logv1.RangeResult, *logv1.Refusal) {
	return r.counts.Range(r.kv, r.restoration, q, r.revision)
}

// Compacted returns the oldest readable revision, -1 if there was no compaction.
func (r *reader) Compacted() core.Revision { return core.Revision(r.kv.Compacted()) }

// HashKeys hashes the keys and their history up to a revision.
func (r *reader) HashKeys(revision core.Revision) uint32 {
	// readErr returns why a hash failed.
	hash, _ := r.kv.Hash(int64(revision), func() bool {
		select {
		case <-r.stop:
		case <-r.ctx.Done():
		default:
			return false
		}
		r.stopped = true
		return true
	})
	return hash
}

// readErr returns why an answer is incomplete, nil if it is complete.
func (r *reader) readErr() error {
	if err := r.view.Err(); err != nil {
		return fmt.Errorf("statemachine: query: %w", err)
	}
	if !r.stopped {
		return nil
	}
	if err := r.ctx.Err(); err != nil {
		return err
	}
	return ErrClosed
}

// Export returns a page of keys.
func (r *reader) Export(q *queryv1.ExportKeys) (*queryv1.ExportKeysResult, *logv1.Refusal) {
	return r.kv.Export(q, r.revision)
}
