package store

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// busyFS calls creating before it creates a file.
type busyFS struct {
	vfs.FS
	creating func(name string)
}

func (f busyFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f.creating(filepath.Base(name))
	return f.FS.Create(name, category)
}

// Apply, Sync and Reclaim can update the witness at the same time, but one of them writes
// it at a time: the file of another one, renamed before it was synced, would be empty
// after a power failure, and the store would not open.
//
// Promise S3
func TestWitnessHasOneWriter(t *testing.T) {
	var db *DB
	var writers sync.WaitGroup
	var created atomic.Int64
	second := make(chan struct{})
	fs := busyFS{FS: vfs.NewMem(), creating: func(name string) {
		if db == nil || name != witnessFile+".new" {
			return
		}
		if created.Add(1) == 2 {
			close(second)
			return
		}
		db.log.manifestMoved.Store(true) // as if a table was flushed just now
		writers.Go(func() {
			if err := db.updateWitness(); err != nil {
				t.Error(err)
			}
		})
		select {
		case <-second:
			t.Error("two write the witness")
		case <-time.After(50 * time.Millisecond):
		}
	}}
	opened, err := Open("db", Options{FS: fs})
	if err != nil {
		t.Fatal(err)
	}
	db = opened
	db.log.manifestMoved.Store(true)
	if err := db.updateWitness(); err != nil {
		t.Error(err)
	}
	writers.Wait()
	if created.Load() != 2 {
		t.Errorf("the witness was written %d times", created.Load())
	}
	db = nil
	if err := opened.Close(); err != nil {
		t.Error(err)
	}
}

// Manifests are numbered beyond six digits.
func TestNewerManifest(t *testing.T) {
	for _, c := range []struct {
		name, than string
		want       bool
	}{
		{"MANIFEST-000002", "MANIFEST-000001", true},
		{"MANIFEST-000001", "MANIFEST-000001", false},
		{"MANIFEST-1000000", "MANIFEST-999999", true},
		{"MANIFEST-999999", "MANIFEST-1000000", false},
	} {
		if got := newer(c.name, c.than); got != c.want {
			t.Errorf("newer(%s, %s) = %v", c.name, c.than, got)
		}
	}
}

// logged closes seen at the first line that contains text.
type logged struct {
	text string
	once sync.Once
	seen chan struct{}
}

func (l *logged) Write(line []byte) (int, error) {
	if strings.Contains(string(line), l.text) {
		l.once.Do(func() { close(l.seen) })
	}
	return len(line), nil
}

// The operator hears of a slow disk while it is slow.
func TestSlowDiskIsLogged(t *testing.T) {
	testtier.Slow(t)
	log := &logged{text: "slow disk", seen: make(chan struct{})}
	fs := busyFS{FS: vfs.NewMem(), creating: func(name string) {
		if filepath.Ext(name) != ".sst" {
			return
		}
		select {
		case <-log.seen:
		case <-time.After(20 * time.Second):
			t.Error("nothing is logged")
		}
	}}
	db, err := Open("db", Options{FS: fs, Log: zerolog.New(log), slowAfter: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	batch := db.NewBatch()
	batch.Set(coldKey(1), []byte("v"))
	commit(t, batch)
	if err := db.Close(); err != nil {
		t.Error(err)
	}
}

func TestCloseReturnsAfterTheDirectoryWasDeleted(t *testing.T) {
	dir := t.TempDir()
	db, err := Open(dir, Options{Damaged: func(string) {}})
	if err != nil {
		t.Fatal(err)
	}
	batch := db.NewBatch()
	batch.Set(hotKey(1), []byte("v"))
	commit(t, batch)
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); !errors.Is(err, ErrDamaged) {
		t.Errorf("Close returned %v", err)
	}
}
