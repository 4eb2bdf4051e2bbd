package replica

import (
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/logfile"
	"github.com/conclavehq/conclave/internal/fileutil"
)

// Engine settings that are fixed once a directory exists: Dragonboat rejects a
// directory that was created with others.
const (
	execWorkers = 2
	logDBShards = 1
)

// The shape of the Raft log's tree. Each flush has entries of all shards, so each compaction of
// level 0 rewrites the level below it. By default, that level holds the whole log.
const (
	logBaseLevelBytes = 16 << 20
	logFileBytes      = 2 << 20
)

// openHost opens the Raft log in a data directory. Dragonboat reports damaged files by an
// error or a panic; openHost returns an error for both.
func openHost(dir datadir.Dir, open func() (*dragonboat.NodeHost, error)) (raft *dragonboat.NodeHost, err error) {
	if err := checkSnapshots(dir); err != nil {
		return nil, datadir.LogDamage(err)
	}
	if err := removeCorruptFlagFiles(dir); err != nil {
		return nil, fmt.Errorf("cannot open the Raft log in %s: %w", dir, err)
	}
	engineWrite.Store(nil)
	err = catchPanic(dir, func() (err error) {
		raft, err = open()
		switch {
		case err != nil && !showsDamage(err):
			return fmt.Errorf("cannot open the Raft log in %s: %w", dir, err)
		case err != nil:
			return datadir.LogDamage(fmt.Errorf("cannot open the Raft log in %s: %w", dir, err))
		case raft == nil: // NewNodeHost swallowed a panic
			return whyUnopened(dir, fault())
		}
		return nil
	})
	return raft, err
}

// notDamage has parts of the errors, none of them exported, with which the log or a state is rejected
// because it is in use or has a newer format.
var notDamage = []string{"failed to lock", "lock held", "incompatible", "unsupported format", "unknown format major version", "this version supports"}

// showsDamage reports whether the log or a state failed to open because of its files.
func showsDamage(err error) bool {
	return !fileutil.Environmental(err) && !slices.ContainsFunc(notDamage, func(text string) bool { return strings.Contains(err.Error(), text) })
}

// catchPanic calls a function that reads the log before a replica runs, and returns its panic as an error.
func catchPanic(dir datadir.Dir, read func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			engineLog.Load().Debug().Bytes("stack", debug.Stack()).Msg("cannot open the Raft log")
			err = whyUnopened(dir, fmt.Sprint(r))
		}
	}()
	return read()
}

// ApplyWorkers is the number of workers that apply entries. Dragonboat assigns them by the shard ID
// modulo that number, so a slow command delays few other shards, if any.
const ApplyWorkers = 61

// applyWorkers returns ApplyWorkers, or just one per shard for a node that was started alone: each
// worker wakes up regularly.
func applyWorkers(id datadir.Identity) uint64 {
	if id.Placed || id.Join || len(id.Members) > 1 {
		return ApplyWorkers
	}
	return slices.Max(id.Shards()) + 1
}

// HostConfig returns Dragonboat's configuration for a data directory, without the transport.
func HostConfig(dir datadir.Dir, id datadir.Identity, peerURL string, tick time.Duration) config.NodeHostConfig {
	logDB := config.GetTinyMemLogDBConfig()
	logDB.Shards = logDBShards
	logDB.KVWriteBufferSize = logfile.BufferBytes
	logDB.KVMaxBytesForLevelBase, logDB.KVTargetFileSizeBase = logBaseLevelBytes, logFileBytes
	return config.NodeHostConfig{
		DeploymentID:        id.ClusterID,
		NodeHostID:          datadir.NodeHostID(id.ClusterID, id.Name, id.Generation),
		NodeHostDir:         dir.RaftLog(),
		RTTMillisecond:      uint64(tick.Milliseconds()),
		RaftAddress:         peerURL,
		MaxSendQueueSize:    64 << 20,
		MaxReceiveQueueSize: 64 << 20,
		EnableMetrics:       true,
		Expert: config.ExpertConfig{
			LogDB: logDB,
			Engine: config.EngineConfig{
				ExecShards: execWorkers, CommitShards: 2, ApplyShards: applyWorkers(id), SnapshotShards: 4, CloseShards: 4,
			},
		},
	}
}

// Memory has the buffer sizes of the Raft engine in bytes. They may change between starts. Zero
// means the largest size.
type Memory struct {
	// LogBuffer is the size of a memtable of the Raft log.
	LogBuffer int64
	// Unapplied limits the log entries that a replica keeps in memory. It must exceed the largest entry.
	Unapplied int64
	// Queue limits the messages that wait to be sent to a node, or to be handled by a replica.
	Queue int64
}

func (m Memory) apply(to *config.NodeHostConfig) {
	if m.LogBuffer > 0 {
		to.Expert.LogDB.KVWriteBufferSize = uint64(m.LogBuffer)
	}
	if m.Queue > 0 {
		to.MaxSendQueueSize, to.MaxReceiveQueueSize = uint64(m.Queue), uint64(m.Queue)
	}
}
