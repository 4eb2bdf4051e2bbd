package store

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// Pebble retries a failed flush until it is closed, and a stalled write prevents that.
func TestStallWithoutADirectoryIsFatal(t *testing.T) {
	disk, reasons := vfs.NewMem(), make(chan string, 1)
	builder, err := NewBuilder("built", Options{FS: disk, Damaged: func(string) {}, Fatal: func(reason string) {
		reasons <- reason
		select {} // as the end of the process would
	}})
	if err != nil {
		t.Fatal(err)
	}
	if err := disk.RemoveAll("built"); err != nil {
		t.Fatal(err)
	}
	go func() {
		for i := uint64(0); builder.Add(binary.BigEndian.AppendUint64(make([]byte, keys.HeaderLen), i), make([]byte, 1<<20)) == nil; i++ {
		}
		reasons <- "Add failed"
	}()
	if reason := <-reasons; !strings.Contains(reason, "a flush that fails") {
		t.Error(reason)
	}
}

func TestRepeatedStallsAreLoggedOnce(t *testing.T) {
	var out strings.Builder
	events := (&logger{log: zerolog.New(&out)}).listener()
	for range 3 {
		events.WriteStallBegin(pebble.WriteStallBeginInfo{Reason: "test"})
		events.WriteStallEnd()
	}
	if lines := out.String(); strings.Count(lines, "are stalled") != 1 || strings.Count(lines, "resume") != 1 {
		t.Errorf("the log has:\n%s", lines)
	}
}
