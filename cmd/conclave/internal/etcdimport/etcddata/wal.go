package etcddata

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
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
	// snapshot has the index 0 if there is none.
	snapshot *walpb.Snapshot
	// term and index are those of the last entry, or else of the snapshot.
	term, index uint64
	// requests are those that concern the members or the v2 store, and those that change data
	// and are after applied, the last entry of the database. The others can be gigabytes.
	requests []request
	applied  uint64
}

// readWAL reads the WAL of a database that ends at the entry applied.
func readWAL(ctx context.Context, dir string, applied uint64, progress func(bytes int64)) (*raftLog, error) {
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	segments := segmentsOf(dir, files)
	if len(segments) == 0 {
		return nil, fmt.Errorf("%w: %s has no .wal file, and the database alone may lack the last acknowledged writes", ErrNoWAL, dir)
	}
	log, reader := &raftLog{dir: dir, applied: applied}, &walReader{progress: progress}
	err = recovered(func() error {
		commit, err := log.findSnapshot(ctx, reader, segments)
		if err == nil {
			err = log.readEntries(ctx, reader, segments)
		}
		if err == nil && log.index < commit {
			err = fmt.Errorf("it ends at entry %d, but entry %d was committed", log.index, commit)
		}
		return err
	})
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, os.ErrPermission):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("%w in %s: %w", ErrReplay, dir, err)
	}
	return log, nil
}

// findSnapshot finds the owner and the last committed snapshot, and returns the commit index.
func (l *raftLog) findSnapshot(ctx context.Context, reader *walReader, segments []segment) (commit uint64, err error) {
	var snapshots []*walpb.Snapshot
	var metadata []byte
	err = reader.each(ctx, segments, func(record *walpb.Record) error {
		switch record.GetType() {
		case wal.SnapshotType:
			snapshot := &walpb.Snapshot{}
			snapshots = append(snapshots, snapshot)
			return proto.Unmarshal(record.GetData(), snapshot)
		case wal.StateType:
			commit = wal.MustUnmarshalState(record.GetData()).GetCommit()
		case wal.MetadataType:
			if metadata != nil && !bytes.Equal(metadata, record.GetData()) {
				return wal.ErrMetadataConflict
			}
			metadata = record.GetData()
		case wal.EntryType:
		default:
			return fmt.Errorf("it has a record of the unknown type %d", record.GetType())
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	for _, snapshot := range snapshots {
		if snapshot.GetIndex() <= commit {
			l.snapshot = snapshot
		}
	}
	if l.snapshot == nil {
		return 0, errors.New("it has no snapshot record")
	}
	var owner pb.Metadata
	err = proto.Unmarshal(metadata, &owner)
	l.clusterID, l.memberID = owner.GetClusterID(), owner.GetNodeID()
	return commit, err
}

// readEntries reads the entries after the snapshot. An entry replaces those from its index on.
func (l *raftLog) readEntries(ctx context.Context, reader *walReader, segments []segment) error {
	start := l.snapshot.GetIndex()
	segments, err := segmentsFrom(segments, start)
	if err != nil {
		return err
	}
	l.term, l.index = l.snapshot.GetTerm(), start
	return reader.each(ctx, segments, func(record *walpb.Record) error {
		if record.GetType() != wal.EntryType {
			return nil
		}
		entry := wal.MustUnmarshalEntry(record.GetData())
		index := entry.GetIndex()
		if index > l.index+1 {
			return fmt.Errorf("entry %d follows entry %d", index, l.index)
		}
		for n := len(l.requests); n > 0 && l.requests[n-1].index >= index; n-- {
			l.requests = l.requests[:n-1]
		}
		if index <= start {
			l.term, l.index = l.snapshot.GetTerm(), start
			return nil
		}
		l.term, l.index = entry.GetTerm(), index
		r, err := decode(entry)
		if err != nil {
			return fmt.Errorf("entry %d: %w", index, err)
		}
		if r.changesCluster() || index > l.applied && r.changesData() {
			l.requests = append(l.requests, r)
		}
		return nil
	})
}

// restored reports whether the log is as etcdutl writes it: a snapshot in term 1 and nothing
// after it. The first leader of a cluster has term 2 or later.
func (l *raftLog) restored() bool {
	return l.snapshot.GetIndex() > 0 && l.snapshot.GetTerm() == 1 && l.index == l.snapshot.GetIndex()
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
