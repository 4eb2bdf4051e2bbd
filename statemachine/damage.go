package statemachine

import (
	"context"
	"fmt"

	"github.com/conclavehq/conclave/statemachine/store"
)

// Quarantine makes all later reads, snapshots and updates fail with ErrClosed. It does not block.
func (m *Machine) Quarantine() { m.quarantined.Store(true) }

// Verify checks the files of the state, and reports damage as a read does. A rate of 0 is no limit.
func (m *Machine) Verify(ctx context.Context, bytesPerSecond int64) error {
	m.mu.RLock()
	db := m.mu.db
	m.mu.RUnlock()
	if db == nil {
		return ErrClosed
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.open, cancel)()
	dir := directory{path: m.dir.path, existing: true}
	_, err := dir.current()
	if err != nil { // a snapshot may just have replaced the DB
		_, err = dir.current()
	}
	if err == nil {
		return db.Verify(ctx, bytesPerSecond)
	}
	if ctx.Err() == nil {
		db.ReportDamage(err)
	}
	return err
}

// finishRead closes a view, and sets err if one of its reads failed. It must be deferred: a failed read
// looks like an absent record, at which the code that expected it may panic.
func finishRead(view *store.View, err *error) {
	_ = view.Close()
	if view.Err() != nil {
		_ = recover()
		*err = fmt.Errorf("statemachine: %w", view.Err())
	}
}

// catchDamage turns the panic of a batch that has read damaged data into an error. It must be deferred.
func catchDamage(batch **store.Batch, err *error) {
	if *batch != nil && (*batch).Err() != nil {
		_ = recover()
		*err = fmt.Errorf("statemachine: %w", (*batch).Err())
	}
}
