package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/fileutil"
)

const (
	raftDir     = "raft"
	smDir       = "sm"
	preparedDir = "prepared"
	lockName    = "LOCK"
)

// Dir is the path of a data directory. The caller holds its lock while it changes the directory.
type Dir string

// Lock creates the directory if needed, checks that it is writable, and locks it until release
// is called.
func (d Dir) Lock() (release func(), err error) {
	if err := fileutil.MkdirAll(string(d)); err != nil {
		return nil, fmt.Errorf("cannot create the data directory: %w", err)
	}
	file, err := os.OpenFile(d.File(lockName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot write to the data directory: %w", err)
	}
	if err := lockFile(file); err != nil {
		_ = file.Close()
		return nil, fmt.Errorf("the data directory %s is in use by another process", d)
	}
	return func() { _ = file.Close() }, nil
}

// Remove removes a directory that has nothing but its lock, which the caller holds.
func (d Dir) Remove() error { return errors.Join(os.Remove(d.File(lockName)), os.Remove(string(d))) }

// File returns the path of a file in the directory.
func (d Dir) File(name string) string { return filepath.Join(string(d), name) }

// RaftLog returns the directory of the Raft log.
func (d Dir) RaftLog() string { return d.File(raftDir) }

// State returns the directory of a replica's state machine.
func (d Dir) State(shard, replica uint64) string {
	return filepath.Join(d.File(smDir), fmt.Sprintf("%d-%d", shard, replica))
}

// Prepared returns the directory that has restored or converted data until the founders agree.
func (d Dir) Prepared() string { return d.File(preparedDir) }

// Scratch returns the directory for the temporary files of requests.
func (d Dir) Scratch() string { return d.File("scratch") }

// Journal returns the directory of the journal.
func (d Dir) Journal() string { return d.File("journal") }

// HasIdentity reports whether the directory has an identity file.
func (d Dir) HasIdentity() bool { return exists(d.File(identityFile)) }

// HasReplicas reports whether the directory has a Raft log or a state machine.
func (d Dir) HasReplicas() bool { return exists(d.File(smDir)) || exists(d.RaftLog()) }

// HasPrepared reports whether the directory has prepared data, complete or not.
func (d Dir) HasPrepared() bool { return exists(d.Prepared()) }

// CheckEmpty returns an error if a restore into the directory would replace or join something. A
// new volume counts as empty, and so do the remains of an interrupted restore.
func (d Dir) CheckEmpty() error {
	entries, err := os.ReadDir(string(d))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if !slices.Contains([]string{lockName, preparedDir, rebornDir, "lost+found", ".snapshot", ".snapshots", ".zfs"}, e.Name()) {
			return fmt.Errorf("the directory %s is not empty (it contains %q): choose a new one", d, e.Name())
		}
	}
	return nil
}

// CheckLog returns a DamageError if a complete directory has lost its log, or the history of starts that
// proves the log to be current. Without them, a replica could forget a vote or an entry (promise S2).
func (d Dir) CheckLog(id Identity) error {
	if err := d.CheckLogFiles(); err != nil {
		return err
	}
	err := d.Load(startsFile, startsVersion, new(History))
	if errors.Is(err, fs.ErrNotExist) {
		if p := d.Peers(id.ClusterID); p == nil || p.Incarnation != id.Incarnation || len(p.URLs) == 0 {
			return nil // it may never have had one, or no peer asks for it
		}
	}
	return LogDamage(err)
}

// CheckLogFiles returns a DamageError if the log store lacks a file. Opening it then would change it.
func (d Dir) CheckLogFiles() error {
	if _, err := os.Stat(d.RaftLog()); errors.Is(err, fs.ErrNotExist) {
		return LogDamage(errors.New("the Raft log is missing from " + string(d)))
	}
	for _, name := range []string{"CURRENT", "MANIFEST-*", "*.log"} {
		if found, err := d.LogFiles("logdb-*/" + name); len(found) == 0 {
			return LogDamage(cmp.Or(err, fmt.Errorf("the file %s of the Raft log is missing from %s", name, d.RaftLog())))
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// Lost returns an error with the reason why this node may not start, and the remedy.
func (id Identity) Lost(why string) error {
	if len(id.Members) > 1 || id.Join {
		return Lost(id.Name, why)
	}
	return fmt.Errorf("%s: the data of node %q was lost or this is the wrong data directory; "+
		"if the cluster has other nodes, run `conclave member replace %s` on one of them, "+
		"and start this one with an empty directory and --initial-cluster-state existing; "+
		"if not, restore the directory from a backup, or start a new cluster in an empty one", why, id.Name, id.Name)
}

// Lost returns an error with the reason why a node may not be in its cluster (promise
// S2), and the remedy.
func Lost(name, why string) error {
	return fmt.Errorf("%s: the data of node %q was lost or this is the wrong data directory; "+
		"run `conclave member replace %s` on another node and then start this one with an empty "+
		"directory and --initial-cluster-state existing", why, name, name)
}

// Foreign returns the error of a node whose peers are in a different cluster than its data.
// theirs names that cluster.
func (d Dir) Foreign(id Identity, theirs string) error {
	return fmt.Errorf("the data directory %s belongs to cluster %s, but most of this node's peers are in another cluster, %s: "+
		"if theirs has the data to keep, start this node with the right directory, or run `conclave member replace %s` there "+
		"and start it with an empty one and --initial-cluster-state existing; "+
		"if this directory has the data to keep, stop them and restore them too, or correct --initial-cluster",
		d, api.FormatID(id.ClusterID), theirs, id.Name)
}
