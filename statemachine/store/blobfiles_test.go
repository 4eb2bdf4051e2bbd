package store

import (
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
