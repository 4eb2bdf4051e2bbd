// Package etcddata reads the data directory of a stopped etcd 3.4 to 3.7, or a snapshot file,
// without changing it.
//
// A directory has a database and a write-ahead log (WAL). etcd acknowledges a write when it is
// in the WAL and commits the database later, so the database of a killed etcd is behind. The
// commit index in the WAL is behind too. Open therefore applies all remaining entries to a copy
// of the database. Among them may be writes that were never acknowledged; their clients cannot
// know the outcome. Of the directories of a quorum, the one with the highest term and index
// has every acknowledged write.
package etcddata

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/conclavehq/conclave/internal/etcd/boltfile"
)

// Options configure how a directory is read.
type Options struct {
	// WALDir is etcd's --wal-dir. The default is member/wal in the data directory.
	WALDir string
	// IgnoreWAL reads only the database, which may lack the last writes.
	IgnoreWAL bool
	// Scratch is an existing directory for temporary files. The default is the system's.
	Scratch string
	// Progress, if set, gets the number of records that were read.
	Progress func(records int64)
	// WALProgress, if set, gets the number of bytes that were read from the WAL, which comes first.
	WALProgress func(bytes int64)
}

// Info describes a directory. For a snapshot file, only Members, Term, Index and Version are known.
type Info struct {
	ClusterID, MemberID uint64
	// Members are sorted by ID.
	Members []boltfile.Member
	// Term and Index identify the last Raft entry that the data includes.
	Term, Index uint64
	// Pending is the number of entries that may change data and are only in the WAL.
	Pending int
	// Restored reports that etcdutl snapshot restore wrote the directory, and that no etcd has
	// added to it.
	Restored bool
	// Removed reports that the member was removed from its cluster, so its data is out of date.
	Removed bool
	// V2Keys reports that there are keys of the v2 API. They are not read.
	V2Keys bool
	// Version is the cluster version, like "3.5.0". It may be empty.
	Version string
}

// Data is the content of a directory or a snapshot file.
type Data struct {
	Info
	// File has the revision, keys, leases, users and roles, including pending entries.
	File *boltfile.File
}

// Close removes the temporary files.
func (d *Data) Close() error { return d.File.Close() }

// Inspect describes a data directory without reading its keys.
func Inspect(dir string, o Options) (info Info, err error) {
	err = hold(context.Background(), dir, o, func(d *directory) error {
		info = d.Info
		return nil
	})
	return info, err
}

// Open reads a data directory or a snapshot file.
func Open(ctx context.Context, path string, o Options) (data *Data, err error) {
	if o.Progress == nil {
		o.Progress = func(int64) {}
	}
	stat, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !stat.IsDir() {
		file, err := boltfile.Read(ctx, path, o.Scratch, o.Progress)
		if err != nil {
			return nil, err
		}
		return &Data{Info: infoOf(file.Meta), File: file}, nil
	}
	err = hold(ctx, path, o, func(d *directory) error {
		file, err := d.read(ctx, o)
		if err == nil {
			data = &Data{Info: d.Info, File: file}
		}
		return err
	})
	if err != nil && data != nil {
		return nil, errors.Join(err, data.Close())
	}
	return data, err
}

func infoOf(meta boltfile.Meta) Info {
	return Info{Members: meta.Members, Term: meta.Term, Index: meta.Index, Version: meta.ClusterVersion}
}

// directory is a data directory whose WAL has been read.
type directory struct {
	Info
	// database is the file to which pending applies.
	database string
	pending  []request
}

// hold calls use while no etcd can start on a directory.
func hold(ctx context.Context, dir string, o Options, use func(*directory) error) error {
	database, found := boltfile.Database(dir)
	if !found {
		if _, err := os.Stat(database); errors.Is(err, os.ErrPermission) {
			return err
		}
		return fmt.Errorf("%s is not an etcd data directory: %s is missing", dir, database)
	}
	return boltfile.Hold(database, func(meta boltfile.Meta) error {
		if o.IgnoreWAL {
			return use(&directory{Info: infoOf(meta), database: database})
		}
		walDir := o.WALDir
		if walDir == "" {
			walDir = filepath.Join(dir, "member", "wal")
		}
		if o.WALProgress == nil {
			o.WALProgress = func(int64) {}
		}
		log, err := readWAL(ctx, walDir, meta.Index, o.WALProgress)
		if err != nil {
			return err
		}
		d, err := combine(database, meta, log)
		if err != nil {
			return err
		}
		return use(d)
	})
}

// combine determines which WAL entries are missing from a database.
func combine(database string, meta boltfile.Meta, log *raftLog) (*directory, error) {
	snapDir := filepath.Dir(database)
	if start := log.snapshot.GetIndex(); start > meta.Index {
		// The member received a snapshot from its leader, and stopped before it installed it.
		database = filepath.Join(snapDir, fmt.Sprintf("%016x.snap.db", start))
		err := boltfile.Hold(database, func(received boltfile.Meta) error {
			meta = received
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("%w: the database ends at entry %d and the WAL in %s continues after entry %d: %w", ErrReplay, meta.Index, log.dir, start, err)
		}
	}
	d := &directory{Info: infoOf(meta), database: database}
	d.ClusterID, d.MemberID, d.Restored = log.clusterID, log.memberID, log.restored()
	if log.index >= meta.Index {
		d.Term, d.Index = log.term, log.index
	}
	members, err := readCluster(snapDir, meta, log)
	if err != nil {
		return nil, err
	}
	if !members.knows(log.memberID) {
		return nil, fmt.Errorf("%w: the WAL in %s belongs to member %x, which the database does not list: it is the WAL of another etcd, or the member never finished joining",
			ErrReplay, log.dir, log.memberID)
	}
	d.Members, d.V2Keys = members.sorted(), len(members.v2Keys) > 0
	_, listed := members.members[log.memberID]
	d.Removed = !listed
	for _, r := range log.requests {
		if r.index > meta.Index && r.changesData() {
			d.pending = append(d.pending, r)
		}
	}
	d.Pending = len(d.pending)
	return d, nil
}

// read reads the database, or a copy of it to which the pending entries were applied.
func (d *directory) read(ctx context.Context, o Options) (*boltfile.File, error) {
	if len(d.pending) == 0 {
		return boltfile.Read(ctx, d.database, o.Scratch, o.Progress)
	}
	stat, err := os.Stat(d.database)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.Scratch, "conclave-replay-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	copied := filepath.Join(dir, "db")
	if err := copyFile(copied, d.database); err != nil {
		return nil, fmt.Errorf("cannot copy etcd's database to apply its WAL: %w", err)
	}
	if err := replay(ctx, copied, d.Version, d.pending); err != nil {
		return nil, err
	}
	file, err := boltfile.Read(ctx, copied, o.Scratch, o.Progress)
	if err != nil {
		return nil, err
	}
	file.Made, file.Size = stat.ModTime(), stat.Size()
	return file, nil
}
