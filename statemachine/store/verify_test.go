package store

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
)

// Verify finds damage that no read has met.
func TestVerify(t *testing.T) {
	flip := func(path string) error {
		content, err := os.ReadFile(path)
		content[len(content)/3] ^= 1
		return errors.Join(err, os.WriteFile(path, content, 0o600))
	}
	for name, damage := range map[string]func(string) error{
		"flipped": flip, "truncated": func(path string) error { return os.Truncate(path, 50) }, "removed": os.Remove,
	} {
		for _, pattern := range []string{"*.sst", "*.blob", "MANIFEST-*"} {
			t.Run(name+" "+pattern, func(t *testing.T) {
				dir, reported := t.TempDir(), new(atomic.Bool)
				db, err := Open(dir, Options{Damaged: func(string) { reported.Store(true) }})
				if err != nil {
					t.Fatal(err)
				}
				batch := db.NewBatch()
				for i := range 100 {
					batch.Set(coldKey(i), bytes.Repeat([]byte{byte(i)}, 4*separateBytes))
				}
				commit(t, batch)
				if err := errors.Join(db.Sync(), db.Verify(t.Context(), 0)); err != nil || reported.Load() {
					t.Fatalf("intact files: %v", err)
				}
				files, _ := filepath.Glob(filepath.Join(dir, pattern))
				if err := damage(slices.Max(files)); err != nil {
					t.Fatal(err)
				}
				if err := db.Verify(t.Context(), 0); err == nil || !reported.Load() {
					t.Errorf("Verify returned %v; reported: %v", err, reported.Load())
				}
				if err := db.Close(); !errors.Is(err, ErrDamaged) {
					t.Errorf("Close returned %v", err)
				}
			})
		}
	}
}

// A compaction that meets damage reports it, and the DB can be closed.
func TestCompactionSurvivesDamage(t *testing.T) {
	for _, pattern := range []string{"*.sst", "*.blob"} {
		for name, damage := range map[string]func(*os.File) error{
			"overwritten": func(f *os.File) error { _, err := f.WriteAt([]byte("XXXX"), 8); return err },
			"truncated":   func(f *os.File) error { return f.Truncate(10) },
		} {
			t.Run(name+" "+pattern, func(t *testing.T) {
				dir, reported := t.TempDir(), new(atomic.Bool)
				db, err := Open(dir, Options{Cache: NewCache(0), Damaged: func(string) { reported.Store(true) }})
				if err != nil {
					t.Fatal(err)
				}
				batch := db.NewBatch()
				batch.Set(coldKey(1), make([]byte, separateBytes))
				commit(t, batch)
				if err := db.Sync(); err != nil {
					t.Fatal(err)
				}
				if _, err := get(db.pebble, coldKey(1)); err != nil { // opens the files
					t.Fatal(err)
				}
				files, _ := filepath.Glob(filepath.Join(dir, pattern))
				file, err := os.OpenFile(files[0], os.O_RDWR, 0)
				if err := errors.Join(err, damage(file), file.Close()); err != nil {
					t.Fatal(err)
				}
				failure := db.rewrite(t.Context(), coldKey(1), coldKey(2))
				if _ = db.Close(); failure == nil || !reported.Load() {
					t.Errorf("the compaction returned %v; reported: %v", failure, reported.Load())
				}
			})
		}
	}
}

func TestLargeBlockIsCheckedBeforePebble(t *testing.T) {
	dir := t.TempDir()
	if _, err := Open(dir, Options{Existing: true}); err == nil {
		t.Fatal("an empty directory opens as an existing DB")
	}
	db, err := Open(dir, Options{Damaged: func(string) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	batch, value := db.NewBatch(), make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	batch.Set(coldKey(1), value)
	commit(t, batch)
	if err := errors.Join(db.Sync(), db.Verify(t.Context(), 0)); err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*.blob"))
	content, err := os.ReadFile(files[0])
	copy(content[5000:], "XXXXXXXX")
	if err := errors.Join(err, os.WriteFile(files[0], content, 0o600)); err != nil {
		t.Fatal(err)
	}
	if value, err := get(db.pebble, coldKey(1)); value != nil || !errors.Is(err, ErrDamaged) {
		t.Errorf("the read returned %d bytes and %v", len(value), err)
	}
}
