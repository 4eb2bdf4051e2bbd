package store

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// seekFrom is the number of reads of a table in one batch from which an iterator pays for itself.
const seekFrom = 3

// seeker reads one table during a batch. The jobs of a claim are mostly neighbors, and an iterator keeps
// their files and blocks open, which each Get would look up again.
type seeker struct {
	reads  int
	iter   *pebble.Iterator
	commit uint64 // that iter shows
}

// stored reads a cold record from Pebble.
func (b *Batch) stored(key []byte) ([]byte, error) {
	switch keys.TableOf(key) {
	case keys.Job:
		return b.jobs.get(b.db, key)
	case keys.JobBody:
		return b.bodies.get(b.db, key)
	}
	return get(b.db.pebble, key)
}

func (s *seeker) get(d *DB, key []byte) (_ []byte, err error) {
	if s.reads++; s.reads < seekFrom {
		return get(d.pebble, key)
	}
	if commit := d.commits.Load(); s.iter == nil || s.commit != commit {
		s.close()
		if s.iter, err = d.pebble.NewIter(nil); err != nil {
			return nil, err
		}
		s.commit = commit
	}
	if !s.iter.SeekPrefixGE(key) || !bytes.Equal(s.iter.Key(), key) {
		return nil, s.iter.Error()
	}
	value, err := valueAt(s.iter)
	return append([]byte{}, value...), err
}

func (s *seeker) close() {
	if s.iter != nil {
		_ = s.iter.Close() // get has returned its errors
		s.iter = nil
	}
}

func (s *seeker) reset() {
	s.close()
	s.reads = 0
}
