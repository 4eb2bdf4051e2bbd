package store

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// namespaceRun is the size of consecutive records of one namespace in a commit.
type namespaceRun struct {
	namespace keys.Namespace
	// large is the part of bytes that goes to blob files.
	bytes, large int64
}

// countRecord adds a record to the runs of a commit.
func countRecord(runs []namespaceRun, key string, value []byte) []namespaceRun {
	if ns := keys.NamespaceOf(bytesOf(key)); len(runs) == 0 || runs[len(runs)-1].namespace != ns {
		runs = append(runs, namespaceRun{namespace: ns})
	}
	run := &runs[len(runs)-1]
	run.bytes += int64(len(key) + len(value))
	if len(value) >= separateBytes {
		run.large += int64(len(value))
	}
	return runs
}

// unwrittenByNamespace is unwritten for each namespace, with the same assumption.
type unwrittenByNamespace struct {
	mu sync.Mutex
	// recent was committed since the last flush began, and flushing before, if that flush still runs.
	recent, flushing map[keys.Namespace]int64
}

func (u *unwrittenByNamespace) add(runs []namespaceRun) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.recent == nil {
		u.recent = make(map[keys.Namespace]int64)
	}
	for _, run := range runs {
		u.recent[run.namespace] += run.bytes
	}
}

func (u *unwrittenByNamespace) beginFlush() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.recent, u.flushing = nil, u.recent
}

func (u *unwrittenByNamespace) endFlush() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.flushing = nil
}

func (u *unwrittenByNamespace) bytes(ns keys.Namespace) int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.recent[ns] + u.flushing[ns]
}

// UsedBytes estimates the size of a namespace: its part of the files, and its writes that are still
// in memory, uncompressed. Replaced and deleted records count until their files are rewritten.
func (v *View) UsedBytes(ns keys.Namespace) int64 {
	// Read this first: what is flushed meanwhile then counts twice, not never.
	inMemory := v.db.log.namespaces.bytes(ns)
	return inMemory + v.FileBytes(namespaceSpan(ns))
}

// FilesVersion returns a number that changes with each flush and compaction.
func (d *DB) FilesVersion() uint64 { return d.log.rewrites.Load() }

// namespaceSpan returns bounds that include all records of a namespace, and no key of another.
func namespaceSpan(ns keys.Namespace) (from, to []byte) {
	return keys.NamespacePrefix(ns), keys.Prefix(ns, 0xFF)
}

// ReclaimNamespace is Reclaim for the tables that have records of a namespace.
func (d *DB) ReclaimNamespace(ctx context.Context, ns keys.Namespace) error {
	if err := d.acquire(); err != nil {
		return err
	}
	defer d.views.Done()
	if err := d.flush(); err != nil {
		return fmt.Errorf("store: reclaim: %w", err)
	}
	bounds, err := d.bounds()
	if err != nil {
		return fmt.Errorf("store: reclaim: %w", err)
	}
	from, to := namespaceSpan(ns)
	bounds = slices.DeleteFunc(bounds, func(key []byte) bool { return bytes.Compare(key, from) <= 0 || bytes.Compare(key, to) >= 0 })
	return d.compactBetween(ctx, slices.Concat([][]byte{from}, bounds, [][]byte{to}))
}
