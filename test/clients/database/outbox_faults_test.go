package database

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const exampleRelay launch.Program = "github.com/conclavehq/conclave/examples/outbox"

// startExample runs the example's relay until the test ends.
func (p *postbox) startExample() *launch.Process { return p.startExampleAt(p.db.source(p.db.database)) }

func (p *postbox) startExampleAt(source string) *launch.Process {
	cmd := exec.Command(exampleRelay.PathIn(p, filepath.Join(manual.Root(p), "examples/outbox")), "-name", "billing", "-dialect", p.db.dialect)
	cmd.Env = append(append(launch.Environment(), environment(p, p.cluster, relayTasks...)...), "DATABASE_URL="+source)
	process, err := launch.Start(cmd)
	testkit.Must(p, err)
	p.Cleanup(func() {
		if process.Kill(); p.Failed() {
			p.Log(process.Tail())
		}
	})
	return process
}

// tally counts bodies.
type tally struct {
	mu    sync.Mutex
	times map[string]int
	total int
}

func (t *tally) add(bodies ...string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.times == nil {
		t.times = make(map[string]int)
	}
	for _, body := range bodies {
		t.times[body]++
		t.total++
	}
}

func (t *tally) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.total
}

// produce adds jobs until ctx ends, in overlapping transactions of which some are rolled back.
func (p *postbox) produce(ctx context.Context, committed *tally) error {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for ctx.Err() == nil {
		tx, err := p.db.Begin()
		if err != nil {
			return err
		}
		body := unique()
		if err := p.outbox(nil).Add(p.Context(), tx, p.queue, []byte(body)); err != nil {
			return err
		}
		for range 1 + rand.N(4) {
			<-tick.C
		}
		if rand.N(5) == 0 {
			err = tx.Rollback()
		} else if err = tx.Commit(); err == nil {
			committed.add(body)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Promise R9.
func TestOutboxUnderFaults(t *testing.T) {
	testtier.Full(t)
	cluster := profile.ForTest(t, profile.Config{Binary: conclaveBinary(t)})
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) { outboxUnderFaults(t, newPostbox(t, newSchema(t, s), cluster)) })
	}
}

func outboxUnderFaults(t *testing.T, p *postbox) {
	const faults, producers = 40, 4
	relays := []*launch.Process{p.startExample(), p.startExample()}
	ctx, stop := context.WithCancel(t.Context())
	var producing sync.WaitGroup
	defer producing.Wait()
	defer stop()
	var committed, enqueued tally
	for range producers {
		producing.Go(func() {
			if err := p.produce(ctx, &committed); err != nil {
				t.Error(err)
			}
		})
	}
	progress := func() {
		key := func() conclave.Revision {
			var key string
			if p.db.QueryRow("SELECT relay_key FROM conclave_outbox_relay WHERE id = 1").Scan(&key) != nil {
				return 0 // no relay has started
			}
			kv, _ := p.cluster.Root.Get(ctx, key) // it may not exist yet
			return kv.Modified
		}
		if before := key(); !testkit.Poll(launch.Patience, func() bool { return key() > before }) {
			t.Fatal("no relay makes progress")
		}
	}
	for i := range faults {
		progress() // a relay is often between its commit and its deletion now
		switch victim := rand.N(len(relays)); {
		case i == faults/2:
			leader := (&workload{T: t, cluster: p.cluster}).leader()
			leader.Kill()
			progress()
			testkit.Must(t, leader.Restart())
		case i%2 == 0:
			testkit.Must(t, relays[victim].Signal(syscall.SIGSTOP))
			progress()
			progress()
			testkit.Must(t, relays[victim].Signal(syscall.SIGCONT))
		default:
			relays[victim].Kill()
			relays[victim] = p.startExample()
		}
	}
	stop()
	producing.Wait()
	p.awaitRows(0)
	for _, job := range p.jobs(p.cluster.Root.Queue(p.queue), conclave.JobReady) {
		enqueued.add(string(job.Body))
	}
	if t.Logf("%d rows were committed", committed.count()); fmt.Sprint(enqueued.times) != fmt.Sprint(committed.times) {
		t.Errorf("they became %d jobs, with %d different bodies", enqueued.count(), len(enqueued.times))
	}
}
