package statemachine

import (
	"bytes"
	"io"
	"runtime"
	"slices"
	"sync"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/format/snapshot"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/kv"
	"github.com/conclavehq/conclave/statemachine/mvcc"
	"github.com/conclavehq/conclave/statemachine/store"
)

// prepared is the view that a snapshot is saved from.
type prepared struct {
	view *store.View
}

// preparedViews has the views of snapshots that are prepared but not saved. Dragonboat
// may drop a prepared snapshot without saving it. Its view is then closed by the
// garbage collector, or when the machine closes.
type preparedViews struct {
	mu    sync.Mutex
	views []*store.View
}

func (p *preparedViews) add(view *store.View) *prepared {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.views = append(p.views, view)
	token := &prepared{view: view}
	runtime.AddCleanup(token, p.close, view)
	return token
}

func (p *preparedViews) close(view *store.View) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.views = slices.DeleteFunc(p.views, func(v *store.View) bool { return v == view })
	_ = view.Close()
}

func (p *preparedViews) closeAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, view := range p.views {
		_ = view.Close()
	}
	p.views = nil
}

// PrepareSnapshot opens the view that SaveSnapshot writes.
func (m *Machine) PrepareSnapshot() (any, error) {
	view, err := m.view()
	if err != nil {
		return nil, err
	}
	return m.prepared.add(view), nil
}

// SaveSnapshot writes a prepared snapshot. It may run concurrently with Update, and
// ends early if stop is closed.
func (m *Machine) SaveSnapshot(token any, out io.Writer, stop <-chan struct{}) error {
	return m.save(token, out, stop, func(view *store.View, add func(key, value []byte) bool) { view.ScanAll(add) })
}

// SaveNamespace is SaveSnapshot for a shard that has one namespace alone. The history of keys
// begins at revision from, if that is above 0. A compaction in progress is saved as finished, so
// that versions without steps can restore it.
func (m *Machine) SaveNamespace(token any, namespace uint32, from int64, out io.Writer, stop <-chan struct{}) error {
	ns := keys.Namespace(namespace)
	return m.save(token, out, stop, func(view *store.View, add func(key, value []byte) bool) {
		shard := loadShard(view)
		head, _ := loadNamespace(view, ns)
		add(shardKey, mustEncode(&storagev1.ShardRecord{
			AppliedIndex: shard.GetAppliedIndex(), Epoch: shard.GetEpoch(), Format: FormatVersion,
			ClockMs: shard.GetClockMs() + head.GetClockAheadMs(),
		}))
		add(namespaceKey(ns), mustEncode(&storagev1.NamespaceRecord{Revision: head.GetRevision()}))
		prefix := keys.NamespacePrefix(ns)
		compacted, sweep := mvcc.Read(view, ns).Compacted(), kv.SweepTimerKey(ns)
		if from <= compacted && view.Get(sweep) == nil {
			view.Walk(prefix, keys.After(prefix), add)
			return
		}
		mvcc.Since(view, ns, max(from, compacted), func(key, value []byte) bool {
			return bytes.Equal(key, sweep) || add(key, value)
		})
	})
}

// SaveOnly is SaveSnapshot with only the shard's own records and those of one namespace. It does not read the
// others, which may be damaged.
func (m *Machine) SaveOnly(token any, namespace uint32, out io.Writer, stop <-chan struct{}) error {
	return m.save(token, out, stop, func(view *store.View, add func(key, value []byte) bool) {
		more := true
		for _, ns := range []keys.Namespace{keys.Shard, keys.Namespace(namespace)} {
			prefix := keys.NamespacePrefix(ns)
			view.Walk(prefix, keys.After(prefix), func(key, value []byte) bool {
				more = more && add(key, value)
				return more
			})
		}
	})
}

// save writes the records that walk adds, in key order.
func (m *Machine) save(token any, out io.Writer, stop <-chan struct{}, walk func(*store.View, func(key, value []byte) bool)) (err error) {
	p := token.(*prepared)
	defer finishRead(p.view, &err)
	defer m.prepared.close(p.view)

	stoppable := snapshot.Stoppable(out, stop, dbsm.ErrSnapshotStopped)
	w, err := snapshot.NewWriter(stoppable, &storagev1.SnapshotHeader{
		ShardId: m.config.Shard, AppliedIndex: loadShard(p.view).GetAppliedIndex(),
	})
	if err != nil {
		return err
	}
	walk(p.view, func(key, value []byte) bool {
		err = w.Add(key, value)
		return err == nil
	})
	if err != nil {
		return err
	}
	if err := p.view.Err(); err != nil {
		return err
	}
	if m.quarantined.Load() {
		return ErrClosed
	}
	return w.Finish()
}
