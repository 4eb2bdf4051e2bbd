package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// The data directory:
//
//	identity      who this node is
//	starts        which starts of this node it knows of (starts.go)
//	superseded    present if this node must not serve as a second cluster (superseded.go)
//	LOCK          held by the process that uses the directory
//	raft/         Dragonboat's: the Raft log of all shards; may be a link (waldir.go)
//	sm/S-R/       the state machine of replica R of shard S
//	sm/S-R.applied  how far it has come (applied.go)
//	prepared/     restored or converted data, until the founders agree (prepare.go)
//	founder       what this node began with, and what the founders agreed on
//	reborn/       data that takes the place of the above (exchange.go)
//	before-ID/    and what was there before
//	scratch/      files that last as long as a request (package node)
//	fixtures/       the certificate of --auto-tls (internal/secure)
const (
	raftDir  = "raft"
	smDir    = "sm"
	lockName = "LOCK"
)

// openDir creates the data directory if needed, checks that it is writable, and locks
// it until release is called.
func openDir(dir string) (release func(), err error) {
	if err := fileutil.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("cannot create the data directory: %w", err)
	}
	file, err := os.OpenFile(filepath.Join(dir, lockName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot write to the data directory: %w", err)
	}
	if err := lockFile(file); err != nil {
		_ = file.Close()
		return nil, fmt.Errorf("the data directory %s is in use by another process", dir)
	}
	return func() { _ = file.Close() }, nil
}

func machineDir(dir string, shard, replica uint64) string {
	return filepath.Join(dir, smDir, fmt.Sprintf("%d-%d", shard, replica))
}

// checkComplete returns an error if a complete directory has lost its log or a state.
// Without them, a replica could forget what it voted for or acknowledged (promise S2).
func checkComplete(dir string, id *identity) error {
	if _, err := os.Stat(filepath.Join(dir, raftDir)); errors.Is(err, fs.ErrNotExist) {
		return id.lost("the Raft log is missing from " + dir)
	}
	for _, shard := range id.shards() {
		if _, err := os.Stat(machineDir(dir, shard, id.ReplicaID)); errors.Is(err, fs.ErrNotExist) {
			return id.lost(fmt.Sprintf("the state of shard %d is missing from %s", shard, dir))
		}
	}
	return nil
}

// lost returns an error with the reason why this node may not start, and the remedy.
func (id *identity) lost(why string) error {
	if len(id.Members) > 1 || id.Join {
		return lost(id.Name, why)
	}
	return fmt.Errorf("%s: the data of node %q was lost or this is the wrong data directory; "+
		"if the cluster has other nodes by now, run `conclave member replace %s` on one of them, "+
		"and start this one with an empty directory and --initial-cluster-state existing; "+
		"if not, restore the directory from a backup, or begin a new cluster in an empty one", why, id.Name, id.Name)
}

// lost returns an error with the reason why a node may not be in its cluster (promise
// S2), and the remedy.
func lost(name, why string) error {
	return fmt.Errorf("%s: the data of node %q was lost or this is the wrong data directory; "+
		"run `conclave member replace %s` on another node and then start this one with an empty "+
		"directory and --initial-cluster-state existing", why, name, name)
}

// adoptHostname makes a directory usable after its machine was renamed or its disk
// moved to another machine. Dragonboat keeps its files in a folder named after the
// host, records the name next to it, and refuses another one, although nothing depends
// on it. So adoptHostname renames the folder and removes the record, which Dragonboat
// writes again. The next start repairs a crash in between.
func adoptHostname(dir string) error {
	host, err := os.Hostname()
	if err != nil || host == "" {
		return fmt.Errorf("this machine has no hostname, which the Raft log needs: %v", err)
	}
	raft := filepath.Join(dir, raftDir)
	entries, err := os.ReadDir(raft)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot read the data directory: %w", err)
	}
	var folders []string
	for _, e := range entries {
		if e.IsDir() {
			folders = append(folders, e.Name())
		}
	}
	switch {
	case len(folders) == 0 || len(folders) == 1 && folders[0] == host:
		return nil
	case len(folders) > 1:
		return fmt.Errorf("%s holds the Raft logs of several hosts (%s); remove those that are not this node's",
			raft, strings.Join(folders, ", "))
	}
	if err := os.Remove(filepath.Join(raft, "dragonboat.ds")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot adopt the hostname %q: %w", host, err)
	}
	if err := fileutil.Rename(filepath.Join(raft, folders[0]), filepath.Join(raft, host)); err != nil {
		return fmt.Errorf("cannot adopt the hostname %q: %w", host, err)
	}
	return nil
}
