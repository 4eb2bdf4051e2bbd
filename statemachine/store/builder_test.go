package store

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/conclavehq/conclave/internal/format/keys"
)

const builtRecords = 60_000

// builtValue is small, except for a few values in the middle.
func builtValue(n int) []byte {
	size := separateBytes - 1
	if n/10 == 4000 {
		size = separateBytes
	}
	return bytes.Repeat([]byte{byte(n)}, size)
}

func build(disk vfs.FS) error {
	builder, err := NewBuilder("built", Options{FS: disk})
	if err != nil {
		return err
	}
	for n := range builtRecords {
		if err := builder.Add(coldKey(n), builtValue(n)); err != nil {
			return errors.Join(err, builder.Abort())
		}
	}
	return builder.Finish()
}

func TestBuilderWritesSmallValuesToTheLowestLevel(t *testing.T) {
	disk := vfs.NewCrashableMem()
	if err := build(disk); err != nil {
		t.Fatal(err)
	}
	db, err := Open("built", Options{FS: disk.CrashClone(vfs.CrashCloneCfg{})}) // only what was synced
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for n := range builtRecords {
		if value, err := get(db.pebble, coldKey(n)); err != nil || !bytes.Equal(value, builtValue(n)) {
			t.Fatalf("record %d has %d bytes, %v", n, len(value), err)
		}
	}
	if inline, err := db.hasInline(nil, nil); inline || err != nil {
		t.Errorf("a large value is not in a blob file: %t, %v", inline, err)
	}
	levels, err := db.pebble.SSTables(pebble.WithProperties())
	if err != nil {
		t.Fatal(err)
	}
	var lowest uint64
	for _, table := range levels[len(levels)-1] {
		lowest += table.Properties.NumEntries
	}
	if lowest < builtRecords*3/4 {
		t.Errorf("the lowest level has %d of %d records", lowest, builtRecords)
	}
}

func TestBuilderReportsAFailedTable(t *testing.T) {
	for _, kind := range []errorfs.OpKind{errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFileSyncData} {
		disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == kind && strings.HasSuffix(op.Path, ingestFile) {
				return errorfs.ErrInjected
			}
			return nil
		}))
		if err := build(disk); !errors.Is(err, errorfs.ErrInjected) {
			t.Errorf("operation %v failed, and building returned %v", kind, err)
		}
	}
}

// Pebble would attribute the blob files of a shared table to the namespace that has more keys.
func TestBuiltNamespaceIsNotChargedForItsNeighbor(t *testing.T) {
	disk := vfs.NewMem()
	builder, err := NewBuilder("built", Options{FS: disk})
	if err != nil {
		t.Fatal(err)
	}
	random := rand.NewChaCha8([32]byte{})
	shapes := []struct{ records, size int }{{150, 800}, {40, 150_000}, {150, 800}}
	for i, shape := range shapes {
		for n := range shape.records {
			value := make([]byte, shape.size)
			_, _ = random.Read(value)
			if err := builder.Add(keys.U32(keys.Prefix(keys.Namespace(2+i), keys.Latest), uint32(n)), value); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := builder.Finish(); err != nil {
		t.Fatal(err)
	}
	db, err := Open("built", Options{FS: disk})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	view, err := db.View()
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	for i, shape := range shapes {
		if used, want := view.UsedBytes(keys.Namespace(2+i)), int64(shape.records*shape.size); used < want*3/4 || used > want*3/2 {
			t.Errorf("namespace %d uses %d bytes, want about %d", 2+i, used, want)
		}
	}
}
