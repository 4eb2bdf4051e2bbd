package etcddata

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

var (
	// ErrNoWAL means that the WAL of a data directory was not found.
	ErrNoWAL = errors.New("etcd's write-ahead log (WAL) is missing")
	// ErrReplay means that the WAL cannot be read or applied to the database.
	ErrReplay = errors.New("cannot apply etcd's write-ahead log (WAL)")
)

// raftLog is the part of a WAL from its last snapshot on.
type raftLog struct {
	dir                 string
	clusterID, memberID uint64
	state               *raftpb.HardState
	// snapshot has the index 0 if there is none.
	snapshot *walpb.Snapshot
	requests []request
}

func readWAL(dir string) (*raftLog, error) {
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	if !slices.ContainsFunc(files, func(f os.DirEntry) bool { return strings.HasSuffix(f.Name(), ".wal") }) {
		return nil, fmt.Errorf("%w: %s has no .wal file, and the database alone may lack the last acknowledged writes", ErrNoWAL, dir)
	}
	log := &raftLog{dir: dir}
	if err := recovered(log.read); err != nil {
		return nil, fmt.Errorf("%w in %s: %w", ErrReplay, dir, err)
	}
	return log, nil
}

func (l *raftLog) read() error {
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), l.dir)
	if err != nil {
		return err
	}
	if len(snapshots) == 0 {
		return errors.New("it has no snapshot record")
	}
	l.snapshot = snapshots[len(snapshots)-1]
	reader, err := wal.OpenForRead(zap.NewNop(), l.dir, l.snapshot)
	if err != nil {
		return err
	}
	defer func() { _ = reader.Close() }() // nothing was written
	metadata, state, entries, err := reader.ReadAll()
	if err != nil {
		return err
	}
	var owner pb.Metadata
	if err := proto.Unmarshal(metadata, &owner); err != nil {
		return err
	}
	l.clusterID, l.memberID, l.state = owner.GetClusterID(), owner.GetNodeID(), state
	for i, entry := range entries {
		r, err := decode(entry)
		if err != nil {
			return fmt.Errorf("entry %d: %w", entry.GetIndex(), err)
		}
		l.requests, entries[i] = append(l.requests, r), nil
	}
	if _, index := l.last(); index < state.GetCommit() {
		return fmt.Errorf("it ends at entry %d, but entry %d was committed", index, state.GetCommit())
	}
	return nil
}

// last returns the position of the last entry.
func (l *raftLog) last() (term, index uint64) {
	if n := len(l.requests); n > 0 {
		return l.requests[n-1].term, l.requests[n-1].index
	}
	return l.snapshot.GetTerm(), l.snapshot.GetIndex()
}

// restored reports whether the log is as etcdutl writes it: a snapshot in term 1 and nothing
// after it. The first leader of a cluster has term 2 or later.
func (l *raftLog) restored() bool {
	return l.snapshot.GetIndex() > 0 && l.snapshot.GetTerm() == 1 && len(l.requests) == 0
}

// recovered calls f and returns its panic as an error. etcd's packages panic on invalid data.
func recovered(f func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%v", cause)
		}
	}()
	return f()
}
