package queue

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/recipes/core"
)

// A ready job is in one of two indexes, both ordered by priority, then ID: LanedReady if it has a
// lane, and otherwise JobReady. The value is the log clock at which it became ready.
var readyTables = [...]keys.Table{keys.JobReady, keys.LanedReady}

// readyEntry is an entry of a ready index.
type readyEntry struct {
	id       uint64
	priority int32
	since    int64
}

func readyPrefix(r core.Reader, table keys.Table, queue string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), table), queue)
}

// readyKey returns the job's key in its ready index.
func (j *job) readyKey(r core.Reader, queue string) []byte {
	table := keys.JobReady
	if j.rec.Lane != "" {
		table = keys.LanedReady
	}
	return ranked(readyPrefix(r, table, queue), j.rec.Priority, j.id)
}

// ranked appends the columns that order jobs by priority, then ID.
func ranked(prefix []byte, priority int32, id uint64) []byte {
	return keys.U64(keys.Inverted(prefix, priority), id)
}

// readyAfter returns the ready jobs of all lanes that follow an entry, or the first ones if its ID is 0.
func readyAfter(r core.Reader, queue string, after readyEntry, limit int) (found []readyEntry) {
	for _, table := range readyTables {
		prefix := slices.Clip(readyPrefix(r, table, queue))
		from, most := prefix, len(found)+limit
		if after.id != 0 {
			from = keys.After(ranked(prefix, after.priority, after.id))
		}
		r.Scan(from, keys.After(prefix), func(key, since []byte) bool {
			inverted, id, _ := keys.ReadU32(key[len(prefix):]) // ColumnU64 rejects a short key
			found = append(found, readyEntry{core.ColumnU64(id), int32(^inverted ^ 1<<31), core.ColumnI64(since)})
			return len(found) < most
		})
	}
	slices.SortFunc(found, func(a, b readyEntry) int {
		return cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(a.id, b.id))
	})
	return found[:min(len(found), limit)]
}

// The limits of oldestReady.
const (
	oldestPriorities  = 32
	oldestPerPriority = 8
)

// oldestReady returns the longest time that a sample of each priority's jobs in a ready index has been ready.
// The first job alone is not enough: one that is retried or returned keeps its ID, and so passes older ready jobs.
// A worker can return hundreds at once, so the sample has the first jobs, and then others at doubling distances.
func oldestReady(r core.Reader, table keys.Table, queue string) (ms int64) {
	prefix := readyPrefix(r, table, queue)
	from, end := prefix, keys.After(prefix)
	for range oldestPriorities {
		var priority []byte // the key without the job's ID
		var id uint64
		read, more := 0, false
		sample := func(key, readySince []byte) {
			ms, id, read = max(ms, int64(r.Clock())-core.ColumnI64(readySince)), core.ColumnU64(key[len(priority):]), read+1
		}
		r.Scan(from, end, func(key, readySince []byte) bool {
			if priority == nil {
				priority = slices.Clip(slices.Clone(key[:len(key)-8]))
			}
			if more = read == oldestPerPriority || !bytes.HasPrefix(key, priority); !more {
				sample(key, readySince)
			}
			return !more
		})
		if !more {
			break
		}
		from = keys.After(priority)
		for step, before := uint64(1), oldestPerPriority-1; read > before && id+step > id; step *= 2 {
			before = read
			r.Scan(keys.U64(priority, id+step), from, func(key, readySince []byte) bool {
				sample(key, readySince)
				return false
			})
		}
	}
	return ms
}
