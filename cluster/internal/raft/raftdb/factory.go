package raftdb

import (
	"cmp"
	"errors"
	_ "unsafe" // for go:linkname

	_ "github.com/lni/dragonboat/v4" // links openDefault
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
)

// openDefault opens Dragonboat's default store, whose constructor is in an internal package. The
// compiler does not check this signature, so compare it when upgrading Dragonboat.
//
//go:linkname openDefault github.com/lni/dragonboat/v4/internal/logdb.NewDefaultLogDB
func openDefault(config.NodeHostConfig, config.LogDBCallback, []string, []string) (raftio.ILogDB, error)

// Factory is a config.LogDBFactory for the directories of the default store.
type Factory struct {
	// Durable, if set, tracks what the store has written.
	Durable *Durable
	// Timing, if set, measures the writes.
	Timing *Timing
	// Saved, if set, is called with each update once its entries are durable. It must not block, nor
	// change or retain the update.
	Saved func(*pb.Update)
	// Opened, if set, receives the store, which is open as long as its NodeHost.
	Opened *raftio.ILogDB
}

// Name returns the name of the default store, which Dragonboat records in the directory.
func (Factory) Name() string { return "sharded-pebble" }

// Create opens the store.
func (f Factory) Create(host config.NodeHostConfig, busy config.LogDBCallback, dirs, walDirs []string) (raftio.ILogDB, error) {
	db, err := openDefault(host, busy, dirs, walDirs)
	if err != nil {
		return nil, err
	}
	if err := checkFormat(db); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	s := wrap(db, host.Expert.Engine.ExecShards)
	s.durable, s.timing, s.saved = cmp.Or(f.Durable, s.durable), cmp.Or(f.Timing, s.timing), f.Saved
	s.stepBytes = host.MaxSendQueueSize // the send queue would drop more
	if f.Opened != nil {
		*f.Opened = s
	}
	return s, nil
}

// checkFormat is the check that Dragonboat runs only on a store that is not wrapped.
func checkFormat(db raftio.ILogDB) error {
	checker, ok := db.(interface{ SelfCheckFailed() (bool, error) })
	if !ok {
		return errors.New("the Raft log cannot check its format")
	}
	if failed, err := checker.SelfCheckFailed(); !failed {
		return err
	}
	return errors.New("the Raft log has entries in an unsupported format")
}
