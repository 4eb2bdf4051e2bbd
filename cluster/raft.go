package cluster

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"runtime/debug"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/logfile"
	"github.com/conclavehq/conclave/cluster/transport"
)

// Engine settings that are fixed once a directory exists: Dragonboat refuses a
// directory that was created with others.
const (
	execWorkers = 2
	logDBShards = 1
)

// startRaft opens the Raft log and this node's replicas.
func (c *Cluster) startRaft(ctx context.Context) error {
	if c.id.Complete {
		if err := checkComplete(c.cfg.Dir, &c.id); err != nil {
			return err
		}
	}
	if err := adoptHostname(c.cfg.Dir); err != nil {
		return err
	}
	for _, id := range c.id.shards() {
		c.shards[id] = newShard(id, c.id.ReplicaID, &c.alone, &c.room, c.commonFormat, &c.cfg,
			machineDir(c.cfg.Dir, id, c.id.ReplicaID), c.id.Complete)
	}
	c.directory.seed()
	if c.id.Join {
		c.learnNodes(ctx)
	}
	for _, s := range c.shards { // before the first write, which may need their room
		if err := s.machine.DeleteLeftovers(); err != nil {
			return fmt.Errorf("cannot delete what an interrupted snapshot left behind: %w", err)
		}
	}
	if err := c.openRaft(); err != nil {
		return err
	}
	for _, id := range c.id.shards() {
		if err := c.startReplica(ctx, c.shards[id]); err != nil {
			return err
		}
	}
	if c.id.Complete {
		return nil
	}
	whole := c.id // other goroutines already read c.id
	whole.Complete = true
	return whole.save(c.cfg.Dir)
}

// openRaft creates the NodeHost.
func (c *Cluster) openRaft() (err error) {
	if c.history, err = beginStart(c.cfg.Dir); err != nil {
		return err
	}
	factory, err := transport.NewFactory(c.mux, transport.Config{
		Self: transport.Hello{
			ClusterID: c.id.ClusterID, Name: c.id.Name,
			Incarnation: c.id.Incarnation, Generation: c.id.Generation,
			Start: c.history.Count, Starts: c.history.Nonces, Format: c.format,
		},
		Former:   c.id.Former,
		Registry: c.registry,
		Admit: func(peer transport.Hello) error {
			c.checkStranger(peer)
			return c.directory.admit(peer)
		},
		Vouch: c.vouch,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return c.dialer.connect(ctx, address)
		},
		OnRefused: c.rejectedBy,
		AcceptSnapshot: func(shard, replica uint64) bool {
			s := c.shards[shard]
			return s != nil && s.replica == replica && s.started.Load()
		},
		RoomForSnapshot:        c.roomForSnapshot,
		SnapshotBytesPerSecond: c.cfg.SnapshotBytesPerSecond,
		Log:                    c.log,
	})
	if err != nil {
		return err
	}
	nodeHost, err := openHost(c.cfg.Dir, func() (*dragonboat.NodeHost, error) {
		config := hostConfig(&c.cfg, &c.id, c.cfg.Dir)
		config.RaftEventListener = leaderEvents{c.shards}
		config.Expert.TransportFactory, config.Expert.NodeRegistryFactory = factory, c.registry
		return dragonboat.NewNodeHost(config)
	})
	if err != nil {
		return err
	}
	c.raft = newRaftHost(nodeHost)
	for _, s := range c.shards {
		s.raft = c.raft
	}
	return nil
}

// openHost opens the Raft log in a data directory. Dragonboat reports damaged files by an
// error or a panic; openHost returns an error for both.
func openHost(dir string, open func() (*dragonboat.NodeHost, error)) (raft *dragonboat.NodeHost, err error) {
	if err := checkSnapshots(dir); err != nil {
		return nil, err
	}
	engineWrite.Store(nil)
	defer func() {
		if r := recover(); r != nil {
			engineLog.Load().Debug().Bytes("stack", debug.Stack()).Msg("the Raft log does not open")
			err = whyUnopened(dir, fmt.Sprint(r))
		}
	}()
	raft, err = open()
	if err != nil {
		return nil, fmt.Errorf("cannot open the Raft log in %s: %w", dir, err)
	}
	if raft == nil { // NewNodeHost swallowed a panic
		return nil, whyUnopened(dir, fault())
	}
	return raft, nil
}

// hostConfig returns how Raft is opened in a node's data directory, but for its connections.
func hostConfig(cfg *Config, id *identity, dir string) config.NodeHostConfig {
	logDB := config.GetTinyMemLogDBConfig()
	logDB.Shards = logDBShards
	logDB.KVWriteBufferSize = logfile.BufferBytes
	return config.NodeHostConfig{
		DeploymentID:        id.ClusterID,
		NodeHostID:          nodeHostID(id.ClusterID, id.Name, id.Generation),
		NodeHostDir:         filepath.Join(dir, raftDir),
		RTTMillisecond:      uint64(cfg.Tick.Milliseconds()),
		RaftAddress:         cfg.AdvertisePeerURL,
		MaxSendQueueSize:    64 << 20,
		MaxReceiveQueueSize: 64 << 20,
		EnableMetrics:       true,
		Expert: config.ExpertConfig{
			LogDB: logDB,
			Engine: config.EngineConfig{
				ExecShards: execWorkers, CommitShards: 2, ApplyShards: 2, SnapshotShards: 4, CloseShards: 4,
			},
		},
	}
}

// startReplica starts this node's replica of a shard, waits until its state is open and
// checks its log.
func (c *Cluster) startReplica(ctx context.Context, s *shard) error {
	known, err := withHost(c.raft, func(nh *dragonboat.NodeHost) (bool, error) { return nh.HasNodeInfo(s.id, s.replica), nil })
	if err != nil {
		return err
	}
	var members map[uint64]string
	join := false
	switch {
	case known:
	case c.id.Complete:
		return c.id.lost(fmt.Sprintf("the Raft log in %s has no entries of shard %d", c.cfg.Dir, s.id))
	case c.id.Join:
		join = true
	default:
		members = make(map[uint64]string)
		for i, name := range c.id.Members {
			members[uint64(i+1)] = nodeHostID(c.id.ClusterID, name, 1)
		}
	}
	mark, err := openMark(machineDir(c.cfg.Dir, s.id, s.replica) + ".applied")
	if err != nil {
		return fmt.Errorf("cannot open the state of shard %d: %w", s.id, err)
	}
	s.machine.mark = mark
	err = c.raft.do(func(nh *dragonboat.NodeHost) error {
		return nh.StartOnDiskReplica(members, join,
			func(uint64, uint64) dbsm.IOnDiskStateMachine { return s.machine },
			config.Config{
				ShardID: s.id, ReplicaID: s.replica, IsNonVoting: c.id.Learner,
				CheckQuorum: true, PreVote: true, OrderedConfigChange: true,
				HeartbeatRTT: c.cfg.HeartbeatTicks, ElectionRTT: c.cfg.ElectionTicks,
				SnapshotEntries: 0, CompactionOverhead: c.cfg.CompactionOverhead, // keepLog cuts the log
				SnapshotCompressionType: config.Snappy,
				MaxInMemLogSize:         128 << 20,
			})
	})
	if err != nil {
		return fmt.Errorf("cannot start shard %d: %w", s.id, err)
	}
	s.started.Store(true)
	select {
	case <-s.machine.opened:
	case <-ctx.Done():
		return fmt.Errorf("cannot open the state of shard %d in time: %w", s.id, ctx.Err())
	}
	if s.machine.openErr != nil {
		return fmt.Errorf("cannot open the state of shard %d in %s: %w", s.id,
			machineDir(c.cfg.Dir, s.id, s.replica), s.machine.openErr)
	}
	return c.checkLog(s)
}

// checkLog returns an error if the Raft log has lost its end, as happens when its last
// file is damaged: the engine takes that for a write that a crash cut short. Only
// logged entries are applied, so a state or a mark that is ahead of the log proves the
// loss (promise S2).
func (c *Cluster) checkLog(s *shard) error {
	applied := max(s.machine.openIndex, s.machine.mark.found)
	if _, last := s.machine.raftLog.GetRange(); last < applied {
		return c.id.lost(fmt.Sprintf("the Raft log in %s ends at entry %d of shard %d, whose state has come to entry %d",
			c.cfg.Dir, last, s.id, applied))
	}
	return nil
}

// leaderEvents passes changes of leader to the shards. Dragonboat calls it in one
// goroutine.
type leaderEvents struct{ shards map[uint64]*shard }

// LeaderUpdated implements raftio.IRaftEventListener.
func (e leaderEvents) LeaderUpdated(info raftio.LeaderInfo) {
	if s := e.shards[info.ShardID]; s != nil {
		s.leaderUpdated(info)
	}
}
