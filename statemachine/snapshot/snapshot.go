// Package snapshot exports the encoding of a shard's state, which snapshots and backups share.
// Releases have these names; the server itself uses internal/format/snapshot.
package snapshot

import (
	"io"

	"github.com/conclavehq/conclave/internal/format/snapshot"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// Version is the format version that this program writes.
const Version = snapshot.Version

// BlockBytes is the size up to which a block is filled.
const BlockBytes = snapshot.BlockBytes

// ErrDamaged means that a snapshot is not as a Writer wrote it.
var ErrDamaged = snapshot.ErrDamaged

// ErrVersion means that this program does not know a snapshot's format.
var ErrVersion = snapshot.ErrVersion

// Reader reads a snapshot.
type Reader = snapshot.Reader

// Writer writes a snapshot.
type Writer = snapshot.Writer

// NewReader reads the beginning of a snapshot.
func NewReader(in io.Reader) (*Reader, error) { return snapshot.NewReader(in) }

// NewWriter writes the beginning of a snapshot.
func NewWriter(out io.Writer, header *storagev1.SnapshotHeader) (*Writer, error) {
	return snapshot.NewWriter(out, header)
}

// Stoppable returns a writer that fails with the error stopped once the channel stop is closed.
func Stoppable(out io.Writer, stop <-chan struct{}, stopped error) io.Writer {
	return snapshot.Stoppable(out, stop, stopped)
}
