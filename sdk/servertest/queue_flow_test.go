package servertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// A tenant with a backlog neither exceeds its limit nor delays the others, and each job is delivered once.
func TestLanesShareWorkers(t *testing.T) {
	c := alone(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	q := c.Queue("lanes")
	testkit.Must(t, q.Set(ctx, conclave.MaxRunningPerLane(3)))
	txn := c.Txn()
	for i := range 64 {
		txn.Then(conclave.OpEnqueue(q.Name(), nil, conclave.WithLane(fmt.Sprint("tenant ", max(0, i-59)))))
	}
	_, err := txn.Commit(ctx)
	testkit.Must(t, err)

	var (
		mu               sync.Mutex
		small            sync.WaitGroup
		big, most, total int
	)
	small.Add(4)
	testkit.Must(t, open(t, c).Worker(q.Name()).Work(ctx, 12, func(_ context.Context, job *conclave.Job) error {
		count := func(n int) {
			mu.Lock()
			defer mu.Unlock()
			big += n
			most = max(most, big)
		}
		if job.Lane == "tenant 0" {
			count(1)
			small.Wait()
			count(-1)
		} else {
			small.Done()
		}
		mu.Lock()
		defer mu.Unlock()
		if total++; total == 64 {
			cancel()
		}
		return nil
	}))
	stats, err := q.Stats(t.Context())
	testkit.Must(t, err)
	if most > 3 || total != 64 || stats.Acked != 64 || stats.Policy.MaxRunningPerLane != 3 {
		t.Errorf("%d deliveries, up to %d at once in one lane; the queue is %+v", total, most, stats)
	}
}

func TestWorkEndsAHungJob(t *testing.T) {
	c := alone(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	q := c.Queue("hung")
	testkit.Must(t, q.Set(ctx, conclave.JobTimeout(300*time.Millisecond)))
	id, err := q.Enqueue(ctx, nil, conclave.WithMaxAttempts(2), conclave.WithBackoff(0, time.Millisecond))
	testkit.Must(t, err)
	var cause error
	testkit.Must(t, open(t, c).Worker(q.Name()).Work(ctx, 1, func(ctx context.Context, job *conclave.Job) error {
		if job.Attempt == 2 {
			cancel()
			panic("nil map")
		}
		<-ctx.Done()
		cause = context.Cause(ctx)
		return cause
	}))
	job, err := q.Get(t.Context(), id)
	testkit.Must(t, err)
	if !errors.Is(cause, conclave.ErrJobTimeout) || !errors.Is(cause, conclave.ErrLost) || job.History[0].Outcome != "timed out" {
		t.Errorf("the handler ended with %v, and the history is %+v", cause, job.History)
	}
	if job.State != conclave.JobDead || !strings.HasPrefix(job.History[1].Reason, "panic: nil map") || !strings.Contains(job.Stack, "queue_flow_test.go") {
		t.Errorf("after the panic, the job is %+v", job)
	}
}

// One canceled job fails the transaction that acks a batch, but not the other acks.
func TestWorkAcksBesideACanceledJob(t *testing.T) {
	c := alone(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	q := c.Queue("batch")
	const jobs = 20
	for range jobs {
		_, err := q.Enqueue(ctx, nil)
		testkit.Must(t, err)
	}
	var started sync.WaitGroup
	started.Add(jobs)
	worked := make(chan error, 1)
	go func() {
		worked <- open(t, c).Worker(q.Name()).Work(ctx, jobs, func(ctx context.Context, job *conclave.Job) (err error) {
			if job.ID%jobs == 0 {
				err = q.Cancel(context.WithoutCancel(ctx), job.ID, "")
			}
			started.Done()
			started.Wait()
			return err
		})
	}()
	testkit.Until(t, 30*time.Second, "the acks", func() bool {
		stats, err := q.Stats(ctx)
		return err == nil && stats.Acked == jobs-1
	})
	cancel()
	testkit.Must(t, <-worked)
}

func TestReleaseInTransaction(t *testing.T) {
	c, ctx := alone(t), t.Context()
	s, rival := open(t, c), open(t, c)
	for name, test := range map[string]struct {
		txn   func(ends ...conclave.Op) *conclave.Txn
		wrote bool
		fails error
	}{
		"then": {wrote: true, txn: func(ends ...conclave.Op) *conclave.Txn { return c.Txn().Then(ends...).Else(ends[1:]...) }},
		"nested": {wrote: true, txn: func(ends ...conclave.Op) *conclave.Txn {
			return c.Txn().Then(conclave.OpTxn(c.Txn().Then(ends...)))
		}},
		"other branch": {txn: func(ends ...conclave.Op) *conclave.Txn { return c.Txn().Else(ends...) }},
		"rejected": {fails: conclave.ErrGuardFailed, txn: func(ends ...conclave.Op) *conclave.Txn {
			return c.Txn().If(conclave.ElectionGuard("none", 1)).Then(ends...)
		}},
	} {
		hold, err := s.Mutex(name).Lock(ctx)
		testkit.Must(t, err)
		term, err := s.Election(name).Campaign(ctx, "")
		testkit.Must(t, err)
		res, err := test.txn(conclave.OpPut("release/"+name, "v"), hold.OpUnlock(), term.OpResign()).Commit(hold.Context())
		if !errors.Is(err, test.fails) || hold.Held() || term.Held() {
			t.Fatalf("%s: got %v; held: %v and %v", name, err, hold.Held(), term.Held())
		}
		testkit.Must(t, errors.Join(hold.Unlock(ctx), term.Resign(ctx)))
		next, err := rival.Mutex(name).TryLock(ctx)
		testkit.Must(t, err)
		_, err = c.Election(name).Leader(ctx)
		_, missing := c.Get(ctx, "release/"+name)
		if got := []bool{errors.Is(err, conclave.ErrNoLeader), missing == nil}; !slices.Equal(got, []bool{true, test.wrote}) {
			t.Errorf("%s: the leader is %v, and the key %v", name, err, missing)
		}
		if test.wrote && next.Token() != conclave.Token(res.Revision)+1 {
			t.Errorf("%s: the next token is %d, after revision %d", name, next.Token(), res.Revision)
		}
	}
}
