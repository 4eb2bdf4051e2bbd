package servertest

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// fillQueue enqueues n jobs and returns their IDs.
func fillQueue(t testing.TB, c *conclave.Client, queue string, n int, opts ...conclave.EnqueueOption) (ids []conclave.JobID) {
	t.Helper()
	for len(ids) < n {
		ops := slices.Repeat([]conclave.Op{conclave.OpEnqueue(queue, []byte("x"), opts...)}, min(n-len(ids), 100))
		res, err := c.Txn().Then(ops...).Commit(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, result := range res.Results {
			ids = append(ids, result.Job)
		}
	}
	return ids
}

func queueStats(t testing.TB, q *conclave.Queue) *conclave.QueueStats {
	t.Helper()
	stats, err := q.Stats(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return stats
}

func TestKickAndCancelManyJobs(t *testing.T) {
	c, ctx := alone(t), t.Context()
	q := c.Queue("q")
	ids := fillQueue(t, c, "q", 2300, conclave.WithDelay(24*time.Hour))
	if err := q.Bury(ctx, ids[0], ""); err != nil {
		t.Fatal(err)
	}
	for _, want := range []int64{1, 0} { // delayed jobs stay
		if kicked, err := q.Kick(ctx, 1000); err != nil || kicked != want {
			t.Errorf("kicked %d, want %d: %v", kicked, want, err)
		}
	}
	kicked, skipped, err := q.KickJobs(ctx, []conclave.JobID{ids[0], ids[1], ids[1], 9999})
	if err != nil || kicked != 1 || !slices.Equal(skipped, []conclave.JobID{ids[0], 9999}) {
		t.Errorf("by ID: %d, skipped %v: %v", kicked, skipped, err)
	}
	if kicked, err := q.KickByState(ctx, conclave.JobDelayed, 1100); err != nil || kicked != 1100 {
		t.Errorf("by state: %d, %v", kicked, err)
	}
	if canceled, err := q.CancelByState(ctx, conclave.JobDelayed, ""); err != nil || canceled != 1198 {
		t.Errorf("canceled by state: %d, %v", canceled, err)
	}
	canceled, skipped, err := q.CancelJobs(ctx, ids[1:], "")
	if err != nil || canceled != 1101 || len(skipped) != 1198 {
		t.Errorf("canceled by ID: %d, skipped %d: %v", canceled, len(skipped), err)
	}

	_, ready := q.KickByState(ctx, conclave.JobReady, 0)
	_, unset := q.CancelByState(ctx, 0, "")
	_, _, zero := q.CancelJobs(ctx, []conclave.JobID{0, ids[0]}, "")
	for _, err := range []error{ready, unset, zero} {
		if !errors.Is(err, conclave.ErrInvalid) {
			t.Errorf("an invalid selection: %v", err)
		}
	}
	if canceled, _, err := q.CancelJobs(ctx, nil, ""); err != nil || canceled != 0 || queueStats(t, q).Ready != 1 {
		t.Errorf("an empty list: %d, %v", canceled, err)
	}
}

// Promises Q14 and Q15.
func TestPurgeAndDeleteWithWorkers(t *testing.T) {
	c, ctx := alone(t), t.Context()
	q := c.Queue("q")
	ids := fillQueue(t, c, "q", 1200)
	worker := open(t, c).Worker("q")
	jobs, err := worker.Claim(ctx, 2)
	if err != nil {
		t.Fatal(err)
	}
	if removed, err := q.Purge(ctx, "", conclave.WithStepTimeout(time.Minute)); err != nil || removed != 1198 {
		t.Fatalf("purged %d: %v", removed, err)
	}
	if err := jobs[0].Ack(ctx); err != nil {
		t.Errorf("a job that was claimed during the purge: %v", err)
	}

	if result, err := q.Delete(ctx, "obsolete"); err != nil || result != (conclave.QueueDeletion{Removed: 1}) {
		t.Fatalf("%+v, %v", result, err)
	}
	if cause := ended(t, jobs[1].Context()); !errors.Is(cause, conclave.ErrLost) {
		t.Errorf("the job of a deleted queue ended with %v", cause)
	}
	if _, err := q.Purge(ctx, ""); !errors.Is(err, conclave.ErrQueueNotFound) || !strings.Contains(err.Error(), `"q"`) {
		t.Errorf("a deleted queue: %v", err)
	}
	fillQueue(t, c, "q", 1)
	if jobs, err = worker.Claim(ctx, 1); err != nil || jobs[0].ID <= ids[len(ids)-1] {
		t.Errorf("after job %d: %v, %v", ids[len(ids)-1], jobs, err)
	}
}
