package released

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// Promises Q16, Q18 and Q20.
func TestReleasedWorkersObeyFlowControl(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old, current := launch.Release(t, launch.LastRelease()), launch.Conclave.Path(t)
	c := startCluster(t, 1, current)
	c.must(current, "queue", "pause", "q")
	for _, job := range []string{"a1", "a2", "a3", "b1"} {
		c.must(current, "queue", "put", "q", job, "--lane", job[:1])
	}
	if out, _ := c.command(old, "queue", "take", "q", "--wait", "0").CombinedOutput(); strings.Contains(string(out), "a1") || len(out) == 0 {
		t.Errorf("during a pause, the worker printed %q", out)
	}
	c.must(current, "queue", "resume", "q")
	c.must(current, "queue", "set", "q", "--max-running-per-lane", "1")
	if out := c.must(old, "queue", "take", "q", "--count", "4", "--claim-for", "5m"); strings.Contains(out, "a2") || !strings.Contains(out, "b1") {
		t.Errorf("at a limit of one job per lane, the worker got %q", out)
	}

	c.must(current, "queue", "put", "hung", "job", "--job-timeout", "1s", "--max-attempts", "1")
	if out, err := c.command(old, "queue", "take", "hung", "--once", "--", "sleep", "100").CombinedOutput(); err == nil {
		t.Errorf("the command outlasted its time limit: %s", out)
	}
	if out := c.must(current, "queue", "peek", "hung", "1"); !strings.Contains(out, "timed out") {
		t.Errorf("after its time limit, the job is %s", out)
	}
}

func TestAckClaimsOnAReleasedServer(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old := launch.Release(t, launch.LastRelease())
	c := startCluster(t, 1, old)
	for _, job := range []string{"a", "b", "c"} {
		c.must(old, "queue", "put", "q", job)
	}
	if got := c.must(launch.Conclave.Path(t), "queue", "take", "q", "--wait", "0", "--", "cat"); got != "abc" {
		t.Errorf("the worker got %q", got)
	}
	if stats := c.must(old, "queue", "stats", "q"); !strings.Contains(stats, "3 acked, 0 nacked") {
		t.Errorf("the queue is %s", stats)
	}
}

// Results, retention and paused lanes of a release keep their effect after the upgrade is finalized.
//
// Promise U1.
func TestRetainedJobsOutlastAnUpgrade(t *testing.T) {
	testtier.Full(t)
	eachRelease(t, func(t *testing.T, release string) {
		if !hasRetention(release) {
			t.Skip("the release has no retention policies")
		}
		old, now := launch.Release(t, release), launch.Conclave.Path(t)
		c := startCluster(t, 1, old)
		w := newWorkload(c.client(0))
		w.lanes()
		done, dead := w.finishJobs("kept", "3600s")
		jobs := [][]string{{"queue", "peek", "kept", done}, {"queue", "peek", "kept", dead}, {"queue", "lanes", w.name + "-lanes"}}
		before := c.record(old, jobs)
		done, dead = w.finishJobs("brief", "5s")

		c.nodes[0].Kill()
		c.start(0, now)
		c.must(now, "upgrade", "finalize")
		w.http.CloseIdleConnections()
		w.awaitRemoval("brief", done, dead)
		c.unchanged(before, c.record(now, jobs))
	})
}

// workOffJobs runs a job that a waiting worker gets, one that an ack claims, and one that panics.
func workOffJobs(t *testing.T, c *conclave.Client) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), launch.Patience)
	defer cancel()
	queue := c.Queue("jobs")
	id, err := queue.Enqueue(ctx, []byte("first"), conclave.WithDelay(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	work, stop := context.WithCancel(ctx)
	defer stop()
	err = c.WithSession(work, func(work context.Context, s *conclave.Session) error {
		return s.Worker("jobs").Work(work, 1, func(ctx context.Context, job *conclave.Job) error {
			if job.ID != id {
				stop()
				panic("a failure with a stack")
			}
			_, err := queue.Enqueue(ctx, []byte("second"), conclave.WithMaxAttempts(1))
			return err
		})
	})
	if job, getErr := queue.Get(ctx, id+1); getErr != nil || job.State != conclave.JobDead || err != nil && !errors.Is(err, context.Canceled) {
		t.Fatalf("the worker ended with %v, and its last job is %+v (%v)", err, job, getErr)
	}
}

// releaseInTransaction returns the result of a transaction that releases a hold, which must be free afterwards.
func releaseInTransaction(t *testing.T, c *conclave.Client) error {
	t.Helper()
	return c.WithSession(t.Context(), func(ctx context.Context, s *conclave.Session) error {
		hold, err := s.Mutex("committed").Lock(ctx)
		if err != nil {
			return err
		}
		_, err = c.Txn().Then(hold.OpUnlock()).Commit(ctx)
		if info, getErr := c.GetMutex(ctx, "committed"); getErr != nil || info.Hold != nil {
			t.Errorf("after the transaction, the mutex is %+v (%v)", info, getErr)
		}
		return err
	})
}
