package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// AllShards stands for the shard of a rebuild that replaced the Raft log and all states.
const AllShards = 0

// pendingDir is in Damaged while files are moved there.
const pendingDir = "pending"

// Damaged returns the directory with the files that rebuilds have replaced.
func (d Dir) Damaged() string { return d.File("damaged") }

// Rebuilding returns the directory in which a copy of another node's state is built.
func (d Dir) Rebuilding() string { return d.File("rebuilding") }

// InstallCopy sets a replica's state aside, and replaces it with the one in Rebuilding, which has applied
// an index. After a crash in between, the state is missing, and is rebuilt again.
func (d Dir) InstallCopy(r Replica, index uint64) error {
	state := d.State(r.Shard, r.ID)
	if err := cmp.Or(Dir(d.Rebuilding()).Save(copiedFile, 1, copied{index}), fileutil.MkdirAll(filepath.Dir(state))); err != nil {
		return err
	}
	return d.setAside(r.Shard, func() error { return move(d.Rebuilding(), state) }, state)
}

// InstallIdentity sets all data aside, and gives the directory the identity of a node that has none yet. The log
// moves first, so after a crash the old identity cannot start.
func (d Dir) InstallIdentity(next Identity) error {
	return d.setAside(AllShards, func() error { return d.SaveIdentity(next) }, d.RaftLog(), d.File(smDir), d.File(startsFile))
}

// setAside moves paths to Damaged, calls replace, and records the rebuild.
func (d Dir) setAside(shard uint64, replace func() error, paths ...string) error {
	pending := filepath.Join(d.Damaged(), pendingDir)
	if err := fileutil.MkdirAll(pending); err != nil {
		return err
	}
	for _, path := range paths {
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		to := filepath.Join(pending, filepath.Base(path))
		if err := os.RemoveAll(to); err != nil {
			return err
		}
		if err := move(path, to); err != nil {
			return err
		}
	}
	if err := replace(); err != nil {
		return err
	}
	return fileutil.Rename(pending, filepath.Join(d.Damaged(), fmt.Sprintf("%d-%d", shard, time.Now().UnixMilli())))
}

// hasSetAside reports whether an interrupted InstallIdentity has moved the link to a Raft log in --wal-dir.
func (d Dir) hasSetAside(logDir string) bool {
	target, err := os.Readlink(filepath.Join(d.Damaged(), pendingDir, raftDir))
	return err == nil && target == logDir
}

// Rebuild is the record of a rebuild: a directory, with the damaged files until Discard.
type Rebuild struct {
	Shard uint64
	// Time is zero if the rebuild was interrupted.
	Time time.Time
	Path string
}

// Rebuilds returns the recorded rebuilds, the latest first.
func (d Dir) Rebuilds() (all []Rebuild, err error) {
	entries, err := os.ReadDir(d.Damaged())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		r, ms := Rebuild{Path: filepath.Join(d.Damaged(), e.Name())}, int64(0)
		if _, err := fmt.Sscanf(e.Name(), "%d-%d", &r.Shard, &ms); err == nil && e.Name() == fmt.Sprintf("%d-%d", r.Shard, ms) {
			r.Time = time.UnixMilli(ms)
		} else if e.Name() != pendingDir {
			continue
		}
		all = append(all, r)
	}
	slices.SortFunc(all, func(a, b Rebuild) int { return b.Time.Compare(a.Time) })
	return all, err
}

// Discard deletes the damaged files, including a Raft log in --wal-dir, and keeps the record.
func (r Rebuild) Discard() error {
	target, err := os.Readlink(Dir(r.Path).RaftLog())
	if placed, _ := filepath.Match("raft-????????????????", filepath.Base(target)); err == nil && placed {
		if err := os.RemoveAll(target); err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(r.Path)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(r.Path, e.Name())))
	}
	return err
}
