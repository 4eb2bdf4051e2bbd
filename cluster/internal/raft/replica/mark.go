package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// logMark is a file next to a replica's state that says how far its Raft log has got. The log store takes
// damage in its last file for a torn write, so only the mark shows that a log has lost its end (promise S2).
//
// It is written after the log is durable and before other nodes are told, but never synced. So it is
// never ahead of the log, and behind it only after a power failure.
type logMark struct {
	file *os.File
	logPosition
	// used is set once the log has a term. Any goroutine may read it.
	used atomic.Bool
}

// logPosition is what a Raft log must never forget.
type logPosition struct {
	commit, term, vote uint64
	// last is the last entry of term, or 0. Entries of earlier terms can be replaced.
	last uint64
}

// markSuffix follows the path of the state in that of the file.
const markSuffix = ".applied"

// The file has two records with a checksum each. A file from before 0.4.0 has only the first.
const (
	commitBytes = 8 + 4
	markBytes   = commitBytes + 3*8 + 4
)

// openMark opens or creates a mark. It ignores a damaged record.
func openMark(path string) (*logMark, error) {
	if err := fileutil.MkdirAll(filepath.Dir(path)); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	raw := make([]byte, markBytes)
	if _, err := file.ReadAt(raw, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, file.Close())
	}
	word := func(offset int) uint64 { return binary.BigEndian.Uint64(raw[offset:]) }
	found := logPosition{word(0), word(commitBytes), word(commitBytes + 8), word(commitBytes + 16)}
	valid := found.encode()
	if !bytes.Equal(raw[commitBytes:], valid[commitBytes:]) {
		found = logPosition{commit: found.commit}
	}
	if !bytes.Equal(raw[:commitBytes], valid[:commitBytes]) {
		found.commit = 0
	}
	return &logMark{file: file, logPosition: found}, nil
}

// record notes an update that is durable. One goroutine calls it at a time.
func (m *logMark) record(update *pb.Update) error {
	before := m.logPosition
	if update.Term > m.term {
		m.term, m.last = update.Term, 0
		m.used.Store(true)
	}
	if !pb.IsEmptyState(update.State) {
		m.vote, m.commit = update.Vote, max(m.commit, update.Commit)
	}
	if n := len(update.EntriesToSave); n > 0 && update.EntriesToSave[n-1].Term == m.term {
		m.last = update.EntriesToSave[n-1].Index
	}
	if m.commit <= m.last { // which implies it, and saves a write
		before.commit = m.commit
	}
	if m.logPosition == before {
		return nil
	}
	_, err := m.file.WriteAt(m.encode(), 0)
	return err
}

func (m *logMark) close() error { return m.file.Close() }

// check returns an error if a log with a state and a last index is behind the position.
func (p logPosition) check(state pb.State, last uint64) error {
	had := p.commit
	if state.Term == p.term {
		had = max(had, p.last)
	}
	switch {
	case last < had:
		return fmt.Errorf("it ends at entry %d, but has had entry %d", last, had)
	case state.Term < p.term, state.Term == p.term && p.vote != 0 && state.Vote != p.vote:
		return fmt.Errorf("it has lost term %d or its vote", p.term)
	}
	return nil
}

func (p logPosition) encode() []byte {
	return appendRecord(appendRecord(make([]byte, 0, markBytes), p.commit), p.term, p.vote, p.last)
}

func appendRecord(raw []byte, words ...uint64) []byte {
	start := len(raw)
	for _, word := range words {
		raw = binary.BigEndian.AppendUint64(raw, word)
	}
	return binary.BigEndian.AppendUint32(raw, crc32.Checksum(raw[start:], crc32.MakeTable(crc32.Castagnoli)))
}
