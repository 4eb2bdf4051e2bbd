package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var queueScenarios = []Scenario{
	{Name: "queue", Workload: history.Queues, Random: true, Every: 5 * time.Second, run: walkQueue,
		Proves: []string{"Q1", "Q2", "Q3", "Q4", "Q5", "Q6", "Q7", "Q10", "Q13", "Q14", "Q16", "Q18"}},
	{Name: "queue-waits", Workload: history.Queues, Proves: []string{"Q8", "Q11", "Q12", "Q17", "Q18", "Q19"}, run: queueWaits},
	{Name: "job-waits", Workload: history.Queues, Proves: []string{"Q21"}, run: jobWaits},
	{Name: "queue-removal", Workload: history.Queues, Every: time.Minute, Proves: []string{"Q14", "Q15", "Q22"}, run: queueRemoval},
}

// enqueueTo adds a job to each of some lanes of the queue "q", in one commit.
func (t *trial) enqueueTo(lanes ...string) (ids []conclave.JobID) {
	txn := t.sdk.Txn()
	for _, lane := range lanes {
		txn.Then(conclave.OpEnqueue("q", nil, conclave.WithLane(lane)))
	}
	for _, result := range must(txn.Commit(t.ctx)).Results {
		ids = append(ids, result.Job)
	}
	return ids
}

func queueWaits(t *trial) {
	ctx, q := t.ctx, t.sdk.Queue("q")
	t.OK(q.Set(ctx, conclave.MaxRunning(3)))
	waiting := func(n int) func() bool { return func() bool { return must(q.Stats(ctx)).WaitingWorkers == int64(n) } }
	impatient, cancel := context.WithCancel(ctx)
	defer cancel()
	var waits []func() ([]*conclave.Job, error)
	var worker *conclave.Worker
	for i, wait := range []context.Context{ctx, impatient, ctx, ctx} {
		w := t.session(fmt.Sprint("worker-", i)).Worker("q", conclave.WithClaimFor(time.Hour))
		worker, waits = w, append(waits, async(t, func(context.Context) ([]*conclave.Job, error) {
			jobs, err := w.Claim(wait, 2)
			return jobs, cmp.Or(wait.Err(), err)
		}))
		t.until(waiting(i + 1))
	}
	cancel()
	t.eventually("Q12", "the end of a canceled wait", waiting(3))
	t.OK(q.Pause(ctx, "", 0))
	ids := t.enqueueTo("", "", "", "")
	t.OK(q.Resume(ctx))
	owner := func(i int) string {
		job := must(q.Get(ctx, ids[i]))
		return cmp.Or(job.Worker, &conclave.Card{Identity: job.State.String()}).Identity
	}
	t.Equal("Q8", "the workers of the jobs", []string{owner(0), owner(1), owner(2), owner(3)}, []any{"worker-0", "worker-0", "worker-2", conclave.JobReady})

	job := must(waits[0]())[0]
	ack := func() *conclave.Txn { return t.sdk.Txn().Then(job.OpAck(), conclave.OpPut("effect", "")) }
	must(ack().If(conclave.Version("effect").Equal(7)).Commit(ctx))
	t.Equal("Q11", "the worker after an ack whose condition was false", owner(0), "worker-0")
	if t.chance(2) {
		must(ack().Commit(ctx))
	} else {
		t.OK(q.Set(ctx, conclave.MaxRunning(4)))
	}
	t.Equal("Q17", "the worker of the free slot", owner(3), "worker-3")
	must(waits[3]())

	const burst = 5
	t.OK(q.Set(ctx, conclave.MaxRunning(0), conclave.MaxRate(conclave.Per(time.Hour, 1), conclave.Burst(burst))))
	t.enqueueTo("b", "b", "b", "a", "a", "a", "c", "c")
	var served []string
	for range burst + 1 {
		for _, job := range must(worker.TryClaim(ctx, 1)) {
			served = append(served, job.Lane)
			t.OK(job.Nack(ctx, conclave.RetryIn(0)))
		}
	}
	t.Equal("Q19", "the number of claims, including retries", len(served), burst)
	t.Equal("Q18", "the order of the lanes", served, []string{"b", "a", "c", "b", "a"})
}

// jobWaits ends jobs in each way while clients wait for them.
func jobWaits(t *trial) {
	ctx, q := t.ctx, t.sdk.Queue("q")
	expected := async(t, func(ctx context.Context) (*conclave.JobEnd, error) {
		return q.WaitByDedup(ctx, "last", conclave.ExpectJob())
	})
	var waits []func() (*conclave.JobEnd, error)
	ids := t.enqueueTo("", "", "")
	for _, id := range ids {
		waits = append(waits, async(t, func(ctx context.Context) (*conclave.JobEnd, error) { return q.Wait(ctx, id) }))
	}
	ends := func(wait func() (*conclave.JobEnd, error), want ...any) {
		end := must(wait())
		t.Equal("Q21", "the end of a job", []any{end.ID, end.Outcome, string(end.Result) + end.Error}, want)
	}
	worker := t.session("worker").Worker("q", conclave.WithClaimFor(time.Hour))
	jobs := must(worker.Claim(ctx, 2))
	last := must(q.Enqueue(ctx, nil, conclave.WithDedup("last"), conclave.WithRetain(time.Hour)))
	t.sleep(t.between(0, time.Second))
	t.OK(jobs[0].Ack(ctx, conclave.WithResult([]byte("result"))))
	if _, err := q.Get(ctx, ids[0]); errors.Is(err, conclave.ErrJobNotFound) {
		t.OK(errAbandoned) // a storage limit has dropped the result
	}
	ends(waits[0], ids[0], conclave.OutcomeDone, "result")
	t.OK(jobs[1].Bury(ctx, "buried"))
	ends(waits[1], ids[1], conclave.OutcomeDead, "buried")
	t.OK(q.Cancel(ctx, ids[2], "unwanted"))
	ends(waits[2], ids[2], conclave.OutcomeCanceled, "unwanted")
	t.OK(must(worker.Claim(ctx, 1))[0].Ack(ctx))
	ends(expected, last, conclave.OutcomeDone, "")
}

// queueRemoval purges and deletes a queue. One of the two may take several steps.
func queueRemoval(t *trial) {
	ctx, q := t.ctx, t.sdk.Queue("q")
	fill := func(batches int) (ids []conclave.JobID) {
		for range batches {
			ids = append(ids, t.enqueueTo(make([]string, 120)...)...)
		}
		return ids
	}
	batches := anyOf(t, [2]int{9, 1}, [2]int{1, 9}, [2]int{1, 1})
	ids := fill(batches[0])
	job := must(t.session("worker").Worker("q", conclave.WithClaimFor(time.Hour)).Claim(ctx, 1))[0]
	t.Equal("Q14", "the purged jobs", must(q.Purge(ctx, "purged")), len(ids)-1)
	t.Accepted("Q14", "the guard of the claimed job", t.tryGuard(job.Guard()))
	end := must(q.Wait(ctx, anyOf(t, ids[1:]...)))
	t.Require("Q22", end.Outcome == conclave.OutcomeCanceled && end.Error == "purged" || end.Outcome == conclave.OutcomeUnknown && len(ids) > 1000,
		"one of %d purged jobs is %s with the error %q", len(ids), end.Outcome, end.Error)

	ids = fill(batches[1])
	t.Equal("Q15", "the deleted jobs", must(q.Delete(ctx, "deleted")).Removed, len(ids)+1)
	t.Rejected("Q15", "the guard of a deleted job", t.tryGuard(job.Guard()), conclave.ErrGuardFailed)
	t.Equal("Q15", "the number of queues", len(collect(t.sdk.Queues(ctx, ""))), 0)
	next := must(q.Enqueue(ctx, nil))
	t.Require("Q15", next > slices.Max(ids), "job %d follows the deleted job %d", next, slices.Max(ids))
}
