package store

import (
	"errors"
	"os"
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

// A read that fails for lack of a resource says nothing about the manifest.
func TestUnreadManifestIsNotDamaged(t *testing.T) {
	db, failing := openWithFailure(t, errorfs.OpFileRead, "MANIFEST-", nil)
	failing.Store(true)
	if err := db.Verify(t.Context(), 0); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Verify returned %v", err)
	}
	failing.Store(false)
	if err := db.Sync(); err != nil {
		t.Error(err)
	}
}

// A flush reads the manifest twice before it gives up. Only an I/O error is damage.
func TestFlushCannotReadManifest(t *testing.T) {
	for _, test := range []struct {
		cause    syscall.Errno
		failures int32
		want     string
	}{{syscall.ENOMEM, 1, ""}, {syscall.EIO, 1, ""}, {syscall.ENOMEM, 2, "fatal"}, {syscall.EIO, 2, "damaged"}} {
		var left atomic.Int32
		var got, reason string
		db, err := Open("db", Options{
			FS: errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileRead && strings.Contains(op.Path, "MANIFEST-") && left.Add(-1) >= 0 {
					return test.cause
				}
				return nil
			})),
			Fatal:   func(r string) { got, reason = "fatal", r },
			Damaged: func(r string) { got, reason = "damaged", r },
		})
		if err != nil {
			t.Fatal(err)
		}
		batch := db.NewBatch()
		batch.Set(coldKey(1), []byte("v"))
		commit(t, batch)
		left.Store(test.failures)
		func() {
			defer func() { _ = recover() }() // the store panics if Fatal returns
			if err := db.Sync(); (err == nil) != (test.want == "") {
				t.Errorf("%+v: Sync returned %v", test, err)
			}
		}()
		if got != test.want || got != "" && !strings.Contains(reason, test.cause.Error()) {
			t.Errorf("%+v: got %q: %s", test, got, reason)
		}
		if err := db.Close(); err != nil && test.want != "damaged" {
			t.Error(err)
		}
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

// Promise S3. If a flush moved the witness back to the damage, the DB would open without its later tables.
func TestFlushFindsDamagedManifest(t *testing.T) {
	for pattern, damage := range map[string]func(path string) error{
		"marker.manifest*": os.Remove,
		"MANIFEST-*": func(path string) error {
			content, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			content[len(content)-10] ^= 0xff
			return os.WriteFile(path, content, 0o600)
		},
	} {
		t.Run(pattern, func(t *testing.T) {
			dir := t.TempDir()
			var reported atomic.Bool
			opts := Options{Damaged: func(string) { reported.Store(true) }}
			db, err := Open(dir, opts)
			if err != nil {
				t.Fatal(err)
			}
			write := func(key []byte) {
				batch := db.NewBatch()
				batch.Set(key, []byte("v"))
				commit(t, batch)
			}
			write(coldKey(1))
			if err := db.Sync(); err != nil {
				t.Fatal(err)
			}
			write(coldKey(2))
			paths, err := filepath.Glob(filepath.Join(dir, pattern))
			if err != nil || len(paths) != 1 {
				t.Fatal(paths, err)
			}
			if err := damage(paths[0]); err != nil {
				t.Fatal(err)
			}
			if err := db.Sync(); !errors.Is(err, ErrDamaged) || !reported.Load() {
				t.Errorf("Sync returned %v; damage reported: %t", err, reported.Load())
			}
			if err := db.Close(); !errors.Is(err, ErrDamaged) {
				t.Errorf("Close returned %v", err)
			}
			if db, err := Open(dir, opts); err == nil {
				t.Errorf("the damaged DB opens; Close returned %v", db.Close())
			}
		})
	}
}
