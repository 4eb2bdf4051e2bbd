package logfile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble"
	"github.com/cockroachdb/pebble/sstable"
	"github.com/cockroachdb/pebble/vfs"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// overlappingTables writes a log of two tables that a compaction must read, and returns the first.
func overlappingTables(t *testing.T) (path string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), logDir+"0")
	db, err := pebble.Open(dir, &pebble.Options{DisableAutomaticCompactions: true})
	testkit.Must(t, err)
	for range 2 {
		for i := range 1000 {
			testkit.Must(t, db.Set(fmt.Appendf(nil, "k%04d", i), []byte("an entry"), pebble.NoSync))
		}
		testkit.Must(t, errors.Join(db.DeleteRange([]byte("a"), []byte("b"), pebble.NoSync), db.Flush()))
	}
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	testkit.Must(t, errors.Join(err, db.Close()))
	return tables[0]
}

// readTable reads every block of a table through the log's file system.
func readTable(t *testing.T, path string) *sstable.Layout {
	t.Helper()
	file, err := vfs.Default.Open(path)
	testkit.Must(t, err)
	table, err := sstable.NewReader(file, sstable.ReaderOptions{})
	testkit.Must(t, err)
	layout, err := table.Layout()
	testkit.Must(t, errors.Join(err, table.ValidateBlockChecksums(), table.Close()))
	return layout
}

func TestIntactTablesAreNotDelayed(t *testing.T) {
	path := overlappingTables(t)
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		readTable(t, path)
		if took := time.Since(began); took != 0 {
			t.Errorf("reading an intact table was delayed by %v", took)
		}
	})
}

func TestDamagedTablesAreRetriedAfterAPause(t *testing.T) {
	for name, damage := range map[string]struct {
		at      func(*sstable.Layout) uint64
		compact bool
	}{
		"statistics, footer":          {at: func(l *sstable.Layout) uint64 { return l.Footer.Offset + l.Footer.Length - 1 }},
		"statistics, properties":      {at: func(l *sstable.Layout) uint64 { return l.Properties.Offset }},
		"statistics, range deletions": {at: func(l *sstable.Layout) uint64 { return l.RangeDel.Offset }},
		"compaction, index":           {at: func(l *sstable.Layout) uint64 { return l.Index[0].Offset }, compact: true},
		"compaction, data":            {at: func(l *sstable.Layout) uint64 { return l.Data[1].Offset }, compact: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := overlappingTables(t)
			content, err := os.ReadFile(path)
			testkit.Must(t, err)
			content[damage.at(readTable(t, path))] ^= 1
			testkit.Must(t, os.WriteFile(path, content, 0o600))

			var failures atomic.Int64
			repeated, began := make(chan struct{}), time.Now()
			db, err := pebble.Open(filepath.Dir(path), &pebble.Options{
				DisableAutomaticCompactions: !damage.compact, L0CompactionThreshold: 1,
				EventListener: pebble.EventListener{BackgroundError: func(error) {
					if failures.Add(1) == 3 {
						close(repeated)
					}
				}},
			})
			testkit.Must(t, err)
			select {
			case <-repeated:
			case <-time.After(time.Minute):
				t.Error("Pebble no longer repeats the job, so retry.go can be removed")
			}
			took := time.Since(began)
			testkit.Must(t, errors.Join(db.Set([]byte("k"), nil, pebble.Sync), db.Close()))
			if took < retryPause {
				t.Errorf("the job failed three times in %v", took)
			}
		})
	}
}
