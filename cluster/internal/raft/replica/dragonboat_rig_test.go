package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"
	dbsm "github.com/lni/dragonboat/v4/statemachine"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/raftdb"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// The shard and the replicas of a bare engine. Only self runs.
const (
	bareShard                  = 2
	self, otherVoter, nonVoter = 1, 2, 3
)

const patience = 30 * time.Second

var bareIdentity = datadir.Identity{ClusterID: 1, Name: "1", Generation: 1}

// bareEngine is Dragonboat with one replica, and without the corrections in this package. The test plays
// the other replicas. No election timeout elapses during a test.
type bareEngine struct {
	isolated
	t       *testing.T
	host    *dragonboat.NodeHost
	onBatch raftio.MessageHandler
	sent    chan pb.Message
	applied atomic.Int64 // commands
	// worker is the step worker that last saved an update.
	worker atomic.Uint64
	// mute stops the acknowledgment of entries.
	mute atomic.Bool
	// saving, if set, is called within each SaveRaftState.
	saving atomic.Pointer[func([]pb.Update)]
	// While down is set, each connection fails and increments label, the address of all replicas.
	down  atomic.Bool
	label atomic.Int64
}

func startBareEngine(t *testing.T, voters ...uint64) *bareEngine {
	SetEngineLog(zerolog.Nop())
	e := &bareEngine{t: t, sent: make(chan pb.Message, 1<<14)}
	c := HostConfig(datadir.Dir(t.TempDir()), bareIdentity, "http://127.0.0.1:1", 5*time.Millisecond)
	c.Expert.TransportFactory, c.Expert.NodeRegistryFactory = e, bareRegistry{transport.NewRegistry(), e}
	c.Expert.LogDBFactory = bareLog{engine: e}
	var err error
	if e.host, err = dragonboat.NewNodeHost(c); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.host.Close)
	members := make(map[uint64]string)
	for _, id := range voters {
		members[id] = bareTarget(id)
	}
	err = e.host.StartReplica(members, false, func(uint64, uint64) dbsm.IStateMachine { return counter{&e.applied} },
		config.Config{ShardID: bareShard, ReplicaID: self, PreVote: true, HeartbeatRTT: 1, ElectionRTT: 100_000, WaitReady: true})
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func bareTarget(id uint64) string { return datadir.NodeHostID(1, fmt.Sprint(id), 1) }

func (e *bareEngine) Create(_ config.NodeHostConfig, onBatch raftio.MessageHandler, _ raftio.ChunkHandler) raftio.ITransport {
	e.onBatch = onBatch
	return e
}

func (e *bareEngine) GetConnection(context.Context, string) (raftio.IConnection, error) {
	if e.down.Load() {
		e.label.Add(1)
		return nil, errors.New("down")
	}
	return bareConn{e}, nil
}

// bareConn records messages. It grants votes and acknowledges entries, but ignores heartbeats.
type bareConn struct{ engine *bareEngine }

func (bareConn) Close() {}

func (c bareConn) SendMessageBatch(batch pb.MessageBatch) error {
	if c.engine.down.Load() {
		c.engine.label.Add(1)
		return errors.New("down")
	}
	for _, m := range batch.Requests {
		switch {
		case m.Type == pb.RequestVote:
			c.engine.deliver(pb.Message{Type: pb.RequestVoteResp, From: m.To, Term: m.Term})
		case m.Type == pb.Replicate && !c.engine.mute.Load():
			c.engine.deliver(pb.Message{Type: pb.ReplicateResp, From: m.To, Term: m.Term, LogIndex: m.LogIndex + uint64(len(m.Entries))})
		}
		select {
		case c.engine.sent <- m:
		default:
			return errors.New("the test does not read the messages")
		}
	}
	return nil
}

type bareRegistry struct {
	*transport.Registry
	engine *bareEngine
}

func (r bareRegistry) Create(id string, workers uint64, valid config.TargetValidator) (raftio.INodeRegistry, error) {
	_, err := r.Registry.Create(id, workers, valid)
	return r, err
}

func (r bareRegistry) Resolve(uint64, uint64) (addr, key string, err error) {
	label := fmt.Sprint("peer#", r.engine.label.Load())
	return label, label, nil
}

type bareLog struct {
	raftio.ILogDB
	engine *bareEngine
}

func (bareLog) Name() string { return raftdb.Factory{}.Name() }

func (l bareLog) Create(c config.NodeHostConfig, busy config.LogDBCallback, dirs, walDirs []string) (db raftio.ILogDB, err error) {
	l.ILogDB, err = raftdb.Factory{}.Create(c, busy, dirs, walDirs)
	return l, err
}

func (l bareLog) SaveRaftState(updates []pb.Update, worker uint64) error {
	if len(updates) > 0 {
		l.engine.worker.Store(worker)
	}
	if saving := l.engine.saving.Load(); saving != nil {
		(*saving)(updates)
	}
	return l.ILogDB.SaveRaftState(updates, worker)
}

// counter is a state machine that counts commands. It is never saved.
type counter struct{ applied *atomic.Int64 }

func (c counter) Update(dbsm.Entry) (dbsm.Result, error) {
	return dbsm.Result{Value: uint64(c.applied.Add(1))}, nil
}
func (c counter) Lookup(any) (any, error) { return c.applied.Load(), nil }
func (counter) Close() error              { return nil }
func (counter) SaveSnapshot(io.Writer, dbsm.ISnapshotFileCollection, <-chan struct{}) error {
	return errors.ErrUnsupported
}
func (counter) RecoverFromSnapshot(io.Reader, []dbsm.SnapshotFile, <-chan struct{}) error {
	return errors.ErrUnsupported
}

// deliver passes messages to the replica.
func (e *bareEngine) deliver(messages ...pb.Message) {
	for i := range messages {
		messages[i].ShardID, messages[i].To = bareShard, self
	}
	e.onBatch(pb.MessageBatch{DeploymentId: bareIdentity.ClusterID, BinVer: raftio.TransportBinVersion, Requests: messages})
}

// next skips sent messages up to the first that matches, and returns it.
func (e *bareEngine) next(what string, match func(pb.Message) bool) pb.Message {
	e.t.Helper()
	for timeout := time.After(patience); ; {
		select {
		case m := <-e.sent:
			if match(m) {
				return m
			}
		case <-timeout:
			e.t.Fatalf("Dragonboat did not send %s", what)
		}
	}
}

// lead makes the replica the leader, adds a learner and returns the term.
func (e *bareEngine) lead() (term uint64) {
	e.t.Helper()
	testkit.Eventually(e.t, patience, func(ctx context.Context) error {
		e.deliver(pb.Message{Type: pb.TimeoutNow, From: self})
		return e.host.SyncRequestAddNonVoting(ctx, bareShard, nonVoter, bareTarget(nonVoter), 0)
	})
	term = e.next("a heartbeat to the learner", heartbeatTo(nonVoter)).Term
	e.deliver(pb.Message{Type: pb.HeartbeatResp, From: nonVoter, Term: term})
	e.next("a heartbeat to a learner that has caught up", func(m pb.Message) bool { return heartbeatTo(nonVoter)(m) && m.Commit > 0 })
	return term
}

func heartbeatTo(id uint64) func(pb.Message) bool {
	return func(m pb.Message) bool { return m.Type == pb.Heartbeat && m.To == id }
}
