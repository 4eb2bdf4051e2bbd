package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/statemachine"
	"github.com/conclavehq/conclave/statemachine/feed"
)

func TestRemoteWatchersShareOneStream(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 4)
	_, without := r.split(shard)
	outside := without[0]
	watchers := make([]*feed.Watcher, 1000)
	for i := range watchers {
		w, err := outside.Watch(within(t), shard, feed.WatchRequest{Namespace: namespace, Key: []byte("k")})
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		watchers[i] = w
	}
	revision := outside.put("k", "v").GetRevision()
	for i, w := range watchers {
		if batch, err := w.Next(within(t)); err != nil || len(batch.Events) != 1 || batch.Events[0].GetKv().GetModRevision() != revision {
			t.Fatalf("watcher %d got %v, %v", i, batch, err)
		}
	}
	if streams := callsOf("reader.(*Server).Follow"); streams != 1 {
		t.Errorf("the replicas serve %d streams of events", streams)
	}
}

func TestRemoteReadsReuseStreams(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 4)
	with, without := r.split(shard)
	outside := without[0]
	outside.put("k", "v")
	var readers sync.WaitGroup
	for range 8 {
		readers.Go(func() {
			for range 50 {
				if _, err := outside.Query(within(t), shard, api.ReadOptions{}, rangeQuery("k")); err != nil {
					t.Error(err)
				}
			}
		})
	}
	readers.Wait()
	if streams := callsOf("reader.(*Server).Read"); streams == 0 || streams > 8*len(with) {
		t.Errorf("the replicas have %d streams for reads", streams)
	}

	for _, n := range with { // the idle streams fail
		n.kill()
		r.startAll(n)
	}
	outside.wantValue("k", "v", api.ReadOptions{})
	outside.stop()
	testkit.Eventually(t, patience, func(context.Context) error {
		if callsOf("reader.(*Server).Read") > 0 {
			return errors.New("the streams of a stopped node are open")
		}
		return nil
	})
}

// callsOf counts the goroutines that are in a function.
func callsOf(function string) int {
	stacks := make([]byte, 16<<20)
	return bytes.Count(stacks[:runtime.Stack(stacks, true)], []byte(function+"("))
}

// Promise D4. Events do not come from a replica that is behind what the node has returned.
func TestRemoteEventsNeverGoBack(t *testing.T) {
	testtier.Slow(t)
	w, gates := newNetwork(), make(map[string]*sync.Mutex)
	r := newPlacedRig(t, 4, w.configure, func(c *cluster.Config) {
		gate := new(sync.Mutex)
		gates[c.Name] = gate
		c.NewMachine = wrapDataMachines(func(m *statemachine.Machine) cluster.Machine { return gatedMachine{m, gate} })
	})
	with, without := r.split(shard)
	outside, behind := without[0], with[0]
	if behind == r.leader(with[0], shard) {
		behind = with[1]
	}
	gates[behind.Config.Name].Lock()
	resume := sync.OnceFunc(gates[behind.Config.Name].Unlock)
	defer resume()
	outside.put("k", "v")
	outside.wantValue("k", "v", api.ReadOptions{})
	for _, n := range with {
		if n != behind {
			w.separate(outside.Config.Name, n.Config.Name)
		}
	}

	ctx, cancel := timeLimit(t, 2*time.Second)
	defer cancel()
	if s, err := outside.Subscribe(ctx, shard, feed.KV(namespace, []byte("k"), nil)); err == nil {
		s.Close()
		t.Error("only a stale replica is reachable, and a subscription begins")
	}
	resume()
	s, err := outside.Subscribe(within(t), shard, feed.KV(namespace, []byte("k"), nil))
	if err != nil {
		t.Fatal(err)
	}
	s.Close()
}

func TestBackupNamesTheErrorOfARemoteReplica(t *testing.T) {
	testtier.Full(t)
	if testing.Short() {
		t.Skip("the backup tries other replicas for 10 s")
	}
	r := newPlacedRig(t, 4, func(c *cluster.Config) {
		c.NewMachine = wrapDataMachines(func(m *statemachine.Machine) cluster.Machine { return unreadableMachine{m} })
	})
	_, without := r.split(shard)
	err := without[0].Backups().BackupNamespace(t.Context(), "default", 0, io.Discard)
	if err == nil || !strings.Contains(err.Error(), errBadBlock.Error()) {
		t.Errorf("the backup returns %v, want %q", err, errBadBlock)
	}
}

func wrapDataMachines(wrap func(*statemachine.Machine) cluster.Machine) func(cluster.MachineConfig) cluster.Machine {
	return func(c cluster.MachineConfig) cluster.Machine {
		if c.Shard == api.SystemShard {
			return newMachine(c)
		}
		return wrap(newMachine(c).(*statemachine.Machine))
	}
}

// gatedMachine applies nothing while the gate is locked.
type gatedMachine struct {
	*statemachine.Machine
	gate *sync.Mutex
}

func (m gatedMachine) Update(entries []dbsm.Entry) ([]dbsm.Entry, error) {
	m.gate.Lock()
	defer m.gate.Unlock()
	return m.Machine.Update(entries)
}

var errBadBlock = errors.New("a block has a wrong checksum")

// unreadableMachine cannot save a namespace.
type unreadableMachine struct{ *statemachine.Machine }

func (m unreadableMachine) SaveNamespace(token any, namespace uint32, from int64, out io.Writer, done <-chan struct{}) error {
	return errors.Join(m.Machine.SaveNamespace(token, namespace, from, io.Discard, done), errBadBlock)
}
