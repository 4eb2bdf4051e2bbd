package seed

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	"github.com/lni/dragonboat/v4/statemachine"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	"github.com/conclavehq/conclave/internal/dev/leaks"
	"github.com/conclavehq/conclave/internal/dev/testport"
)

const (
	shard    = 2
	patience = 20 * time.Second
)

func TestMain(m *testing.M) {
	for _, name := range []string{"dragonboat", "transport", "raft", "rsm", "logdb", "config", "raftpb", "grpc", "tests", "utils", "tools"} {
		logger.GetLogger(name).SetLevel(logger.CRITICAL)
	}
	os.Exit(leaks.Run(m))
}

func within(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	t.Cleanup(cancel)
	return ctx
}

// tally is a state machine on disk that counts the words that are proposed.
type tally struct {
	path string
	mu   sync.Mutex
	now  struct {
		Index uint64
		Words map[string]int
	}
	recovered int
}

func (s *tally) save() error {
	file, err := os.Create(s.path)
	if err != nil {
		return err
	}
	return errors.Join(gob.NewEncoder(file).Encode(s.now), file.Close())
}

func (s *tally) Open(<-chan struct{}) (uint64, error) {
	s.now.Words = make(map[string]int)
	file, err := os.Open(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	err = gob.NewDecoder(file).Decode(&s.now)
	return s.now.Index, errors.Join(err, file.Close())
}

func (s *tally) Update(entries []statemachine.Entry) ([]statemachine.Entry, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range entries {
		s.now.Words[string(e.Cmd)]++
		s.now.Index = e.Index
	}
	return entries, s.save()
}

func (s *tally) Lookup(any) (any, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.now.Words), nil
}

func (s *tally) Sync() error                   { return nil }
func (s *tally) PrepareSnapshot() (any, error) { return nil, nil }
func (s *tally) Close() error                  { return nil }
func (s *tally) SaveSnapshot(_ any, w io.Writer, _ <-chan struct{}) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return gob.NewEncoder(w).Encode(s.now)
}

func (s *tally) RecoverFromSnapshot(r io.Reader, _ <-chan struct{}) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recovered++
	clear(s.now.Words)
	return errors.Join(gob.NewDecoder(r).Decode(&s.now), s.save())
}

// node is one replica of a real cluster in this process.
type node struct {
	t        *testing.T
	name, id string
	replica  uint64
	config   config.NodeHostConfig
	listener net.Listener
	registry *transport.Registry
	mux      *transport.Mux
	host     *dragonboat.NodeHost
	state    *tally
}

func newNode(t *testing.T, name string, replica uint64) *node {
	t.Helper()
	ln := testport.Listen(t)
	n := &node{
		t: t, name: name, id: fmt.Sprintf("00000000-0000-4000-8000-%012d", replica), replica: replica,
		listener: ln, registry: transport.NewRegistry(),
	}
	logDB := config.GetTinyMemLogDBConfig()
	logDB.Shards = 1
	n.config = config.NodeHostConfig{
		DeploymentID: 7, NodeHostID: n.id, NodeHostDir: t.TempDir(), RTTMillisecond: 5, RaftAddress: "http://" + name,
		Expert: config.ExpertConfig{
			LogDB:               logDB,
			Engine:              config.EngineConfig{ExecShards: 1, CommitShards: 1, ApplyShards: 1, SnapshotShards: 1, CloseShards: 1},
			NodeRegistryFactory: n.registry,
		},
	}
	t.Cleanup(n.stop)
	return n
}

func (n *node) machine() *tally { return &tally{path: filepath.Join(n.config.NodeHostDir, "tally")} }

// start runs the replica; members and join are as Dragonboat wants them.
func (n *node) start(members map[uint64]string, join bool) {
	n.t.Helper()
	if n.state != nil { // it ran before
		ln, err := net.Listen("tcp", n.listener.Addr().String())
		if err != nil {
			n.t.Fatal(err)
		}
		n.listener = ln
	}
	mux, err := transport.Listen(transport.MuxConfig{}, n.listener)
	if err != nil {
		n.t.Fatal(err)
	}
	n.mux = mux
	factory, err := transport.NewFactory(mux, transport.Config{
		Self:     transport.Hello{ClusterID: 7, Name: n.name, Incarnation: n.replica, Generation: 1},
		Registry: n.registry, Log: zerolog.Nop(),
		AcceptSnapshot: func(uint64, uint64) bool { return true },
	})
	if err != nil {
		n.t.Fatal(err)
	}
	host := n.config
	host.Expert.TransportFactory = factory
	if n.host, err = dragonboat.NewNodeHost(host); err != nil {
		n.t.Fatal(err)
	}
	n.state = n.machine()
	err = n.host.StartOnDiskReplica(members, join,
		func(uint64, uint64) statemachine.IOnDiskStateMachine { return n.state },
		config.Config{
			ShardID: shard, ReplicaID: n.replica, CheckQuorum: true, PreVote: true, ElectionRTT: 20, HeartbeatRTT: 2, WaitReady: true,
		})
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) stop() {
	if n.host != nil {
		n.host.Close()
		_ = n.mux.Close()
		n.host, n.mux = nil, nil
	}
	_ = n.listener.Close()
}

// introduce tells all nodes where the others are.
func introduce(nodes ...*node) {
	for _, n := range nodes {
		for _, other := range nodes {
			n.registry.SetNode(other.id, other.name, other.listener.Addr().String())
		}
	}
}

// add proposes a word through the node until that succeeds, and checks how often it was
// counted in total.
func (n *node) add(word string, want int) {
	n.t.Helper()
	n.retry(func(ctx context.Context) error {
		_, err := n.host.SyncPropose(ctx, n.host.GetNoOPSession(shard), []byte(word))
		return err
	})
	n.has(word, want)
}

// has waits until the node's state has counted a word so often.
func (n *node) has(word string, want int) {
	n.t.Helper()
	n.retry(func(ctx context.Context) error {
		words, err := n.host.SyncRead(ctx, shard, nil)
		if err != nil {
			return err
		}
		if got := words.(map[string]int)[word]; got != want {
			return fmt.Errorf("%s counts %q %d times, want %d", n.name, word, got, want)
		}
		return nil
	})
}

func (n *node) retry(do func(context.Context) error) {
	n.t.Helper()
	limit := within(n.t)
	for {
		ctx, cancel := context.WithTimeout(limit, time.Second)
		err := do(ctx)
		cancel()
		if err == nil {
			return
		}
		if limit.Err() != nil {
			n.t.Fatal(err)
		}
	}
}
