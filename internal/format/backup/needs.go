package backup

import (
	"fmt"
	"io"

	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/format/snapshot"
)

// Needs is what a cluster must offer to restore a namespace.
type Needs struct {
	// Format is the command format that the backup states. One that states none is older than any cluster.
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

func (n *Needs) add(key, value []byte) {
	if Restored(key) && keys.Where(keys.TableOf(key)) == keys.Hot {
		n.HotRecords++
		n.HotBytes += int64(len(key) + len(value))
	}
}

// FormatProblem explains why a cluster with an older command format cannot restore the namespace.
func (n Needs) FormatProblem() string {
	return fmt.Sprintf("the backup needs command format %d, which is not active in this cluster, so nothing was restored: "+
		"upgrade all nodes and run `conclave upgrade finalize`, or use a backup from before its source was upgraded", n.Format)
}

// Measure copies the state of a namespace's backup, and completes the copy only if admit accepts its needs.
func Measure(out io.Writer, state io.Reader, admit func(Needs) error) error {
	return transform(out, state, func(records *snapshot.Reader, w *snapshot.Writer) error {
		var needs Needs
		err := drain(records, func(key, value []byte) error {
			needs.add(key, value)
			return w.Add(key, value)
		})
		if err != nil {
			return err
		}
		return admit(needs)
	})
}
