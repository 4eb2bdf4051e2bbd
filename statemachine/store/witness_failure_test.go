package store

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// openWithFailure returns a synced DB, in which one kind of operation fails for the files with a prefix
// while failing is set.
func openWithFailure(t *testing.T, kind errorfs.OpKind, prefix string, fatal func(string)) (db *DB, failing *atomic.Bool) {
	t.Helper()
	failing = new(atomic.Bool)
	disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if failing.Load() && op.Kind == kind && strings.HasPrefix(filepath.Base(op.Path), prefix) {
			return syscall.ENOSPC
		}
		return nil
	}))
	db, err := Open("db", Options{FS: disk, Fatal: fatal})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		failing.Store(false)
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	batch := db.NewBatch()
	batch.Set(coldKey(1), []byte("v"))
	commit(t, batch)
	if err := db.Sync(); err != nil {
		t.Fatal(err)
	}
	return db, failing
}

// Promise S3. A scrub is retried after an error, so it must not call fsync.
func TestVerifyDoesNotSync(t *testing.T) {
	db, failing := openWithFailure(t, errorfs.OpFileSync, "", nil)
	failing.Store(true)
	if err := db.Verify(t.Context(), 0); err != nil {
		t.Error(err)
	}
}

// Promise S3. The callers of Reclaim retry after an error.
func TestFailedWitnessWriteIsFatal(t *testing.T) {
	for _, kind := range []errorfs.OpKind{errorfs.OpFileWrite, errorfs.OpFileSync} {
		var reason string
		db, failing := openWithFailure(t, kind, witnessFile, func(r string) { reason = r })
		batch := db.NewBatch()
		batch.Set(coldKey(2), []byte("v"))
		commit(t, batch)
		failing.Store(true)
		func() {
			defer func() { _ = recover() }() // the store panics if Fatal returns
			_, err := db.Reclaim(t.Context(), 0)
			t.Errorf("Reclaim returned %v", err)
		}()
		if !strings.Contains(reason, syscall.ENOSPC.Error()) {
			t.Errorf("the fatal error is %q", reason)
		}
	}
}
