package backup

import (
	"fmt"
	"io"

	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/format/recordformat"
	"github.com/conclavehq/conclave/internal/format/snapshot"
)

// Needs is what a cluster must offer to restore a namespace.
type Needs struct {
	// Format is the command format that the backup states, or that of its newest record.
	Format uint32
	// HotRecords and HotBytes are the number and size of the records that replicas keep in memory.
	HotRecords, HotBytes int64
}

// Restored reports whether the restore of a namespace includes one of its records. The stored
// responses belong to requests to the original.
func Restored(key []byte) bool {
	table := keys.TableOf(key)
	return table < keys.DedupeClient || table > keys.DedupeResults
}

// formatOf returns the command format that the restore of a record needs.
func formatOf(key, value []byte) uint32 {
	if !Restored(key) || recordformat.Optional(key) {
		return 0
	}
	return recordformat.Of(key, value)
}

func (n *Needs) add(key, value []byte) {
	n.Format = max(n.Format, formatOf(key, value))
	if Restored(key) && keys.Where(keys.TableOf(key)) == keys.Hot {
		n.HotRecords++
		n.HotBytes += int64(len(key) + len(value))
	}
}

// FormatProblem explains why a cluster with an older command format cannot restore the namespace.
func (n Needs) FormatProblem() string {
	if n.Format == recordformat.Unknown {
		return "the backup has records that this version does not support, so nothing was restored: upgrade the cluster"
	}
	return fmt.Sprintf("the backup needs command format %d, which is not active in this cluster, so nothing was restored: "+
		"upgrade all nodes and run `conclave upgrade finalize`, or use a backup from before its source was upgraded", n.Format)
}

// Measure copies the state of a namespace's backup, and completes the copy only if admit accepts its needs.
// It omits optional records that are newer than the active command format.
func Measure(out io.Writer, state io.Reader, active uint32, admit func(Needs) error) error {
	return transform(out, state, func(records *snapshot.Reader, w *snapshot.Writer) error {
		var needs Needs
		err := drain(records, func(key, value []byte) error {
			if recordformat.Optional(key) && recordformat.Of(key, value) > active {
				return nil
			}
			needs.add(key, value)
			return w.Add(key, value)
		})
		if err != nil {
			return err
		}
		return admit(needs)
	})
}
