package store

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// Only the net effect of consecutive commits reaches Pebble, and it includes the deletion of an older record.
func TestCommitsAreMerged(t *testing.T) {
	db := openMem(t)
	batch := db.NewBatch()
	batch.Set(hotKey(1), []byte("older"))
	commit(t, batch)
	contents(t, db)
	before := db.log.memory.bytes()
	for n := range 100 {
		batch.Delete(hotKey(1))
		batch.Delete(hotKey(n + 1))
		commit(t, batch)
		batch.Set(hotKey(1), []byte("again"))
		batch.Set(hotKey(n+2), []byte("short-lived"))
		commit(t, batch)
	}
	batch.Delete(hotKey(1))
	batch.Delete(hotKey(101))
	commit(t, batch)
	if left := contents(t, db); len(left) > 0 {
		t.Errorf("records are left: %v", left)
	}
	if written := db.log.memory.bytes() - before; written > 40 {
		t.Errorf("Pebble got %d bytes for one deletion", written)
	}
}

func TestMergedCommitsAreBounded(t *testing.T) {
	db := openMem(t)
	batch := db.NewBatch()
	for n := range 200 {
		batch.Set(coldKey(n), make([]byte, 20<<10))
		commit(t, batch)
		if waiting := db.merged.bytes.Load(); waiting >= maxMergedBytes {
			t.Fatalf("%d bytes wait for Pebble", waiting)
		}
	}
}

// A node whose disk hangs must still report its status.
func TestViewDoesNotWaitForTheWitness(t *testing.T) {
	var hangs atomic.Bool
	hung, resume := make(chan struct{}), make(chan struct{})
	db, err := Open("db", Options{FS: errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if strings.HasPrefix(filepath.Base(op.Path), witnessFile) && hangs.Swap(false) {
			close(hung)
			<-resume
		}
		return nil
	}))})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	hangs.Store(true)
	db.log.manifestMoved.Store(true)
	batch, committed := db.NewBatch(), make(chan error)
	batch.Set(coldKey(1), []byte("v"))
	go func() { committed <- batch.Commit() }()
	<-hung
	if got := contents(t, db); len(got) != 1 {
		t.Errorf("the view has %v", got)
	}
	close(resume)
	if err := <-committed; err != nil {
		t.Error(err)
	}
}
