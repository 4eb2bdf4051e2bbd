package cluster_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// hookedMachine calls a function before each update, and another before each query of a key.
type hookedMachine struct {
	*statemachine.Machine
	updating func()
	reading  func(key string)
}

// hookShard returns a Config.NewMachine that gives one shard a hookedMachine.
func hookShard(id uint64, updating func(), reading func(key string)) func(cluster.MachineConfig) cluster.Machine {
	return func(c cluster.MachineConfig) cluster.Machine {
		if c.Shard != id {
			return newMachine(c)
		}
		return hookedMachine{newMachine(c).(*statemachine.Machine), updating, reading}
	}
}

func (m hookedMachine) Update(entries []dbsm.Entry) ([]dbsm.Entry, error) {
	m.updating()
	return m.Machine.Update(entries)
}

func (m hookedMachine) QueryAll(ctx context.Context, queries []*queryv1.Query, answered func(int, *queryv1.Answer)) error {
	for _, q := range queries {
		m.reading(string(q.GetRange().GetKey()))
	}
	return m.Machine.QueryAll(ctx, queries, answered)
}

// Promise D4. A watch without a start revision reads the current one first. If a replica arrives during that
// remote read, the watch's first bookmark must not be older: the changes in between are never delivered.
func TestWatchBeginsAfterRemoteRead(t *testing.T) {
	testtier.Full(t)
	var frozen, lastReader atomic.Value // names of nodes
	reached, reach := context.WithCancel(within(t))
	released, release := context.WithCancel(t.Context())
	thawed, thaw := context.WithCancel(t.Context())
	defer reach()
	defer release()
	defer thaw()
	r := newPlacedRig(t, 4, func(c *cluster.Config) {
		name := c.Name
		updating := func() {
			if frozen.Load() == name {
				<-thawed.Done()
			}
		}
		reading := func(key string) {
			switch key {
			case "probe":
				lastReader.Store(name)
			case "slow":
				reach()
				<-released.Done()
			}
		}
		c.NewMachine = hookShard(shard, updating, reading)
	})
	with, without := r.split(shard)
	arriving, leader, leaving := without[0], r.leader(with[0], shard), with[0]
	if leaving == leader {
		leaving = with[1]
	}
	arriving.put("k", "old")

	var read sync.WaitGroup
	var answer *queryv1.Answer
	var err error
	ctx := within(t)
	read.Go(func() {
		answer, err = arriving.Query(ctx, shard, api.ReadOptions{Serializable: true}, rangeQuery("slow"))
	})
	<-reached.Done()
	r.move(shard, leaving, arriving)
	testkit.Eventually(t, patience, func(context.Context) error {
		if arriving.get("probe", api.ReadOptions{}); lastReader.Load() != arriving.Config.Name {
			return errors.New("the node does not read its new replica")
		}
		return nil
	})
	frozen.Store(arriving.Config.Name)
	timer := time.AfterFunc(5*time.Second, thaw) // in case the node has become the leader
	defer timer.Stop()
	leader.put("k", "new")
	release()
	if read.Wait(); err != nil {
		t.Fatal(err)
	}

	timer.Reset(200 * time.Millisecond)
	w, err := arriving.Watch(ctx, shard, feed.WatchRequest{Namespace: namespace, Key: []byte("k"), StartRevision: answer.GetRevision() + 1})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	if got := w.Progress(); got < answer.GetRevision() {
		t.Errorf("the first bookmark is %d, but the watch starts after %d", got, answer.GetRevision())
	}
}
