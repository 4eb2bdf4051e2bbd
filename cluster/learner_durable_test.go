package cluster_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/vfs"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
)

var localRead = api.ReadOptions{Serializable: true}

// addLearner adds a learner and waits until it is ready.
func (r *rig) addLearner(name string) *node {
	r.t.Helper()
	n := r.join(name)
	if _, err := r.nodes[0].AddMember(within(r.t), name, n.PeerURL(), true); err != nil {
		r.t.Fatal(err)
	}
	n.start()
	n.WaitReady()
	return n
}

// stallingDisk can block the writes to the Raft log in one data directory.
type stallingDisk struct {
	vfs.FS
	dir string
	// stall is locked to block the writes. blocked has a token after one has found it locked.
	stall   sync.RWMutex
	blocked chan struct{}
}

// newStallingDisk replaces the file system of the whole process, so the test must not be parallel.
func newStallingDisk(t *testing.T, dir string) *stallingDisk {
	d := &stallingDisk{FS: vfs.Default, dir: dir + string(filepath.Separator), blocked: make(chan struct{}, 1)}
	vfs.Default = d
	t.Cleanup(func() { vfs.Default = d.FS })
	return d
}

func (d *stallingDisk) Create(name string) (vfs.File, error) {
	file, err := d.FS.Create(name)
	if err != nil || !strings.HasPrefix(name, d.dir) || filepath.Ext(name) != ".log" {
		return file, err
	}
	return stallingFile{file, d}, nil
}

type stallingFile struct {
	vfs.File
	disk *stallingDisk
}

func (f stallingFile) Write(p []byte) (int, error) {
	if !f.disk.stall.TryRLock() {
		select {
		case f.disk.blocked <- struct{}{}:
		default:
		}
		f.disk.stall.RLock()
	}
	defer f.disk.stall.RUnlock()
	return f.File.Write(p)
}

// A learner applies no write that its sole voter has not stored.
//
// Promise D4.
func TestLearnerWaitsForTheSoleVotersDisk(t *testing.T) {
	testtier.Slow(t)
	for name, voters := range map[string]int{"founded alone": 1, "shrunk to one voter": 2} {
		t.Run(name, func(t *testing.T) {
			r := prepareRig(t, voters)
			voter := r.nodes[0]
			disk := newStallingDisk(t, voter.Config.Dir)
			r.startAll(r.nodes...)
			learner := r.addLearner("l")
			if voters > 1 {
				r.shrink(voter, "b")
			}
			voter.put("k", "old")
			learner.wantValue("k", "old", api.ReadOptions{})
			// A deferred commit index would stall the replica before it appends the write.
			pause.For(t.Context(), 200*time.Millisecond)

			disk.stall.Lock()
			resume := sync.OnceFunc(disk.stall.Unlock)
			defer resume()
			written := make(chan error, 1)
			go func() { written <- second(voter.Propose(within(t), shard, putCommand("k", "new"))) }()
			select {
			case <-disk.blocked:
			case err := <-written:
				t.Fatalf("the put returned %v without a write through vfs.Default", err)
			}
			for range 50 {
				pause.For(t.Context(), 10*time.Millisecond)
				learner.wantValue("k", "old", localRead)
			}

			resume()
			if err := <-written; err != nil {
				t.Fatal(err)
			}
			learner.wantValue("k", "new", api.ReadOptions{})
		})
	}
}

// The learner of a sole voter gets each commit as soon as it is durable.
func TestLearnerDoesNotWaitForHeartbeats(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	const heartbeat = 400 * time.Millisecond
	r := prepareRig(t, 1, func(c *cluster.Config) { c.HeartbeatTicks, c.ElectionTicks = 80, 800 })
	r.startAll(r.nodes...)
	learner := r.addLearner("l")
	var lags []time.Duration
	for i := range 11 {
		value := fmt.Sprint(i)
		r.nodes[0].put("k", value)
		written := time.Now()
		testkit.Eventually(t, patience, func(context.Context) error {
			if got := string(learner.get("k", localRead).GetValue()); got != value {
				return fmt.Errorf("the learner has %q, want %q", got, value)
			}
			return nil
		})
		lags = append(lags, time.Since(written))
	}
	if slices.Sort(lags); lags[len(lags)/2] > heartbeat/2 {
		t.Errorf("the learner lags by %v, with a heartbeat every %v", lags, heartbeat)
	}
}
