package store

import (
	"bytes"
	"maps"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// blobParts is the most parts into which splits divides the keys.
const blobParts = 16

// splits ends new tables at the bounds of those that have blob files. Pebble limits how much a table may
// overlap the level below, but leaves blob files out of that sum. So one small table could span all
// keys, and compacting it would need disk space for a copy of all large values.
//
// The zero value is ready. It is safe for concurrent use.
type splits struct {
	// isolation adds the bounds of namespaces.
	isolation isolation

	mu sync.Mutex // protects the fields below
	// first has the first key of each table below level 0 that has blob files.
	first map[pebble.TableNum][]byte
	keys  [][]byte // sorted
}

// opened records the tables of a DB that has just opened.
func (s *splits) opened(db *pebble.DB) error {
	levels, err := db.SSTables()
	if err != nil {
		return err
	}
	var tables []pebble.TableInfo
	for _, table := range slices.Concat(levels[1:]...) {
		tables = append(tables, table.TableInfo)
	}
	s.replace(nil, tables)
	return s.isolation.opened(db)
}

// compacted records the result of a compaction.
func (s *splits) compacted(info pebble.CompactionInfo) {
	if info.Err == nil && info.Output.Level > 0 {
		s.replace(info.Input, info.Output.Tables)
	}
}

func (s *splits) replace(removed []pebble.LevelInfo, added []pebble.TableInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.first == nil {
		s.first = make(map[pebble.TableNum][]byte)
	}
	for _, level := range removed {
		for _, table := range level.Tables {
			delete(s.first, table.FileNum)
		}
	}
	for _, table := range added {
		if len(table.GetBlobReferenceFiles()) > 0 {
			s.first[table.FileNum] = table.Smallest.UserKey
		}
	}
	all := slices.SortedFunc(maps.Values(s.first), bytes.Compare)
	step := (len(all) + blobParts - 1) / blobParts
	s.keys = s.keys[:0]
	for i := step; i < len(all); i += step {
		s.keys = append(s.keys, all[i])
	}
}

// policy is a pebble.SpanPolicyFunc. It returns the first split after a key, nil if there is none.
func (s *splits) policy(start []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.keys, func(key []byte) bool { return bytes.Compare(key, start) > 0 }); i >= 0 {
		end = s.keys[i]
	}
	return pebble.SpanPolicy{}, s.isolation.end(start, end), nil
}
