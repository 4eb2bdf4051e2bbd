package store

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// A small blob file is written only when it is finished. Promise S3
func TestFailedBlobWriteIsFatal(t *testing.T) {
	for _, kinds := range [][]errorfs.OpKind{{errorfs.OpFileWrite}, {errorfs.OpFileSync, errorfs.OpFileSyncData}} {
		full := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if slices.Contains(kinds, op.Kind) && strings.HasSuffix(op.Path, ".blob") {
				return syscall.ENOSPC
			}
			return nil
		}))
		reasons := make(chan string, 1)
		db, err := Open("db", Options{FS: full, Fatal: func(reason string) {
			reasons <- reason
			select {} // it must not return
		}})
		if err != nil {
			t.Fatal(err)
		}
		batch := db.NewBatch()
		batch.Set(coldKey(1), make([]byte, separateBytes))
		commit(t, batch)
		if err := db.BeginSync(); err != nil {
			t.Fatal(err)
		}
		if reason := <-reasons; !strings.Contains(reason, syscall.ENOSPC.Error()) {
			t.Errorf("the reason is %q", reason)
		}
	}
}

func TestCompactionNamesDamagedBlobFile(t *testing.T) {
	for name, damage := range map[string]func(string) error{
		"truncated": func(path string) error { return os.Truncate(path, 50) },
		"empty":     func(path string) error { return os.Truncate(path, 0) },
		"removed":   os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			dir, reasons := t.TempDir(), make(chan string, 1)
			db, err := Open(dir, Options{Fatal: func(reason string) {
				reasons <- reason
				select {} // it must not return
			}})
			if err != nil {
				t.Fatal(err)
			}
			batch := db.NewBatch()
			batch.Set(coldKey(1), make([]byte, separateBytes))
			commit(t, batch)
			if err := db.Sync(); err != nil {
				t.Fatal(err)
			}
			files, err := filepath.Glob(filepath.Join(dir, "*.blob"))
			if err != nil || len(files) != 1 {
				t.Fatalf("blob files: %v, %v", files, err)
			}
			if err := damage(files[0]); err != nil {
				t.Fatal(err)
			}
			compacted := make(chan error, 1)
			go func() { compacted <- db.rewrite(t.Context(), coldKey(1), coldKey(2)) }()
			select {
			case err := <-compacted:
				t.Fatalf("the compaction returned %v", err)
			case reason := <-reasons:
				if !strings.Contains(reason, "damaged data: "+files[0]) {
					t.Errorf("the reason is %q", reason)
				}
			}
		})
	}
}
