package raftdb

import (
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// largeEntries is a log in which each read finds one entry that fills a message.
type largeEntries struct {
	disk
	reads int
	term  uint64
}

func (l *largeEntries) IterateEntries(entries []pb.Entry, size, _, _, low, _, _ uint64) ([]pb.Entry, uint64, error) {
	l.reads++
	return append(entries, pb.Entry{Index: low, Term: l.term}), size + ReplicateBytes, nil
}

func TestReadsOfAStep(t *testing.T) {
	log := &largeEntries{term: 1}
	s := wrap(log, 2)
	s.stepBytes = 2 * ReplicateBytes
	read := func(what string, shard, index, maxSize uint64, wantEntries, wantReads int) {
		t.Helper()
		log.reads = 0
		entries, _, err := s.IterateEntries(nil, 0, shard, 1, index, index+1, maxSize)
		if err != nil || len(entries) != wantEntries || log.reads != wantReads {
			t.Fatalf("%s: %d entries from %d reads: %v", what, len(entries), log.reads, err)
		}
		if wantEntries > 0 && (entries[0].Index != index || entries[0].Term != log.term) {
			t.Fatalf("%s: got entry %d of term %d", what, entries[0].Index, entries[0].Term)
		}
	}
	read("the first message", 2, 5, ReplicateBytes, 1, 1)
	read("another shard of the worker", 4, 5, ReplicateBytes, 1, 1)
	read("a message beyond the limit", 2, 5, ReplicateBytes, 0, 0)
	read("a message of another worker", 1, 5, ReplicateBytes, 1, 1)
	read("entries to apply", 2, 5, 4<<20, 1, 1)
	read("a term", 2, 4, 0, 1, 1)
	read("the same term", 2, 4, 0, 1, 0)
	read("a term of another shard", 4, 4, 0, 1, 1)
	read("a term of another entry", 4, 3, 0, 1, 1)

	testkit.Must(t, s.SaveRaftState(nil, 1))
	log.term++
	read("a message in the next step", 2, 5, ReplicateBytes, 1, 1)
	read("the term of a replaced entry", 4, 3, 0, 1, 1)
}
