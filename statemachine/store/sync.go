package store

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// Sync makes all commits durable: it writes the memtables to disk and waits for that.
func (d *DB) Sync() error {
	if err := d.acquire(); err != nil {
		return err
	}
	defer d.views.Done()
	if err := d.flush(); err != nil {
		return fmt.Errorf("store: sync: %w", err)
	}
	return nil
}

// BeginSync starts to make all commits durable without waiting, so that a Sync soon
// afterwards has little to do.
func (d *DB) BeginSync() error {
	if err := d.acquire(); err != nil {
		return err
	}
	defer d.views.Done()
	if err := d.settle(); err != nil {
		return fmt.Errorf("store: sync: %w", err)
	}
	if _, err := d.pebble.AsyncFlush(); err != nil {
		return fmt.Errorf("store: sync: %w", err)
	}
	return nil
}

// flush makes all commits durable, and updates the witness.
func (d *DB) flush() error {
	if err := d.settle(); err != nil {
		return err
	}
	if d.log.damaged.Load() {
		return ErrDamaged
	}
	d.syncing.Lock()
	defer d.syncing.Unlock()
	if !d.unsynced.Swap(false) {
		return nil
	}
	var before [len(coldTables)]int64
	for i := range before {
		before[i] = d.unflushed[i].Load()
	}
	err := d.log.awaitFlush(d.pebble)
	if err == nil {
		for i := range before {
			d.unflushed[i].Add(-before[i])
		}
		err = d.updateWitness()
	}
	if err != nil {
		d.unsynced.Store(true)
	}
	return err
}

// updateWitness updates the witness if the manifest may have grown. It is called after
// each commit; Sync and Reclaim call it on other goroutines.
func (d *DB) updateWitness() error {
	if !d.log.manifestMoved.Load() {
		return nil
	}
	d.witnessing.Lock()
	defer d.witnessing.Unlock()
	if !d.log.manifestMoved.Swap(false) {
		return nil
	}
	err := d.witness.update()
	if _, lost := errors.AsType[lostError](err); lost { // Pebble may just have replaced the manifest
		err = d.witness.update()
	}
	if _, lost := errors.AsType[lostError](err); lost && !fileutil.Environmental(err) {
		d.log.damage("damaged data: %v", err)
		return ErrDamaged
	}
	if errors.Is(err, fs.ErrNotExist) { // another manifest has replaced it meanwhile
		d.log.manifestMoved.Store(true)
		return nil
	}
	if err != nil && !d.log.damaged.Load() { // the callers of Reclaim would retry (promise S3)
		d.log.Fatalf("update %s: %v", witnessFile, err)
	}
	return err
}
