package statemachine

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/statemachine/store"
)

// Quarantine makes all later reads, snapshots and updates fail with ErrClosed. It does not block.
func (m *Machine) Quarantine() { m.quarantined.Store(true) }

// SkipHashes sets whether ComputeHash computes nothing. A hash reads every record, including a damaged one.
func (m *Machine) SkipHashes(skip bool) { m.hashes.skipped.Store(skip) }

// Verify checks the files of the state, and reports damage as a read does. A rate of 0 is no limit.
func (m *Machine) Verify(ctx context.Context, bytesPerSecond int64) error {
	return m.check(ctx, bytesPerSecond, (*store.DB).ReportDamage)
}

// Check is Verify, but leaves the state usable. damaged reports whether the error is caused by a file.
func (m *Machine) Check(ctx context.Context, bytesPerSecond int64) (damaged bool, err error) {
	err = m.check(ctx, bytesPerSecond, func(*store.DB, error) { damaged = true })
	return damaged, err
}

func (m *Machine) check(ctx context.Context, bytesPerSecond int64, report func(*store.DB, error)) error {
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
		err = db.Check(ctx, bytesPerSecond)
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, store.ErrClosed) && !fileutil.Environmental(err) {
		report(db, err)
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
