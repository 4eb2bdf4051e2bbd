package store

import (
	"bytes"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/conclavehq/conclave/internal/format/keys"
)

const (
	// isolateBytes is how many bytes of large values a namespace writes before it gets its own tables.
	isolateBytes = 512 << 10
	// maxIsolationBounds limits the number of tables that isolation adds to a flush.
	maxIsolationBounds = 512
	// firstIsolationBound leaves the shard's own records with those of the default namespace.
	firstIsolationBound keys.Namespace = 2
)

// isolation ends new tables at the bounds of the namespaces that have many large values. Pebble
// attributes a table's blob files evenly to its keys, so in a shared table UsedBytes would charge
// them to the namespaces with many small values.
//
// The zero value is ready. It is safe for concurrent use.
type isolation struct {
	mu     sync.Mutex // protects the fields below
	large  map[keys.Namespace]int64
	bounds [][]byte // sorted
}

// opened isolates the namespaces that have blob files of their own.
func (s *isolation) opened(db *pebble.DB) error {
	levels, err := db.SSTables()
	for _, table := range slices.Concat(levels...) {
		first, last := table.Smallest.UserKey, table.Largest.UserKey
		if len(table.GetBlobReferenceFiles()) == 0 || min(len(first), len(last)) < keys.HeaderLen {
			continue
		}
		if ns := keys.NamespaceOf(last); ns == keys.NamespaceOf(first) || ns < firstIsolationBound {
			s.wrote([]namespaceRun{{namespace: ns, large: isolateBytes}})
		}
	}
	return err
}

// wrote counts the large values of a commit.
func (s *isolation) wrote(runs []namespaceRun) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, run := range runs {
		if run.large == 0 || s.large[run.namespace] >= isolateBytes {
			continue
		}
		if s.large == nil {
			s.large = make(map[keys.Namespace]int64)
		}
		if s.large[run.namespace] += run.large; s.large[run.namespace] >= isolateBytes {
			s.addLocked(run.namespace)
			s.addLocked(run.namespace + 1)
		}
	}
}

func (s *isolation) addLocked(ns keys.Namespace) {
	bound := keys.NamespacePrefix(ns)
	i, found := slices.BinarySearchFunc(s.bounds, bound, bytes.Compare)
	if !found && ns >= firstIsolationBound && len(s.bounds) < maxIsolationBounds {
		s.bounds = slices.Insert(s.bounds, i, bound)
	}
}

// end returns the first bound in (start, limit), or else limit. A nil limit is after all keys.
func (s *isolation) end(start, limit []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	i, found := slices.BinarySearchFunc(s.bounds, start, bytes.Compare)
	if found {
		i++
	}
	if i < len(s.bounds) && (limit == nil || bytes.Compare(s.bounds[i], limit) < 0) {
		return s.bounds[i]
	}
	return limit
}
