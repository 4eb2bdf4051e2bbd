package test

import (
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/lease"
	"github.com/conclavehq/conclave/recipes/model"
	"github.com/conclavehq/conclave/recipes/queue"
)

// crowded returns a state in which queue "q" has the counters of rec.
func crowded(t *testing.T, rec *storagev1.QueueRecord) *model.State {
	t.Helper()
	state := model.New()
	value, err := rec.MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	state.Begin(1, 0, 0).Set(keys.Name(keys.Prefix(1, keys.Queue), "q"), value)
	run(t, state, lease.GrantLease, &logv1.GrantLease{LeaseId: 1, TtlMs: 10_000}, 0)
	return state
}

// run applies a rule and checks the reason of its refusal, or that there is none.
func run[C, R any](t *testing.T, state *model.State, rule func(core.Tx, C) (R, *logv1.Refusal), cmd C, want logv1.Reason) R {
	t.Helper()
	tx := state.Begin(1, 0, 0)
	result, refusal := rule(tx, cmd)
	if refusal != nil {
		tx.Rollback(0)
	}
	if refusal.GetReason() != want {
		t.Fatalf("%v: refused with %v, want %v", cmd, refusal, want)
	}
	return result
}

func TestQueueLimits(t *testing.T) {
	t.Run("jobs", func(t *testing.T) {
		for _, rec := range []*storagev1.QueueRecord{
			{LastJobId: 77, Ready: 9_999_999},
			{LastJobId: 77, Ready: 5_000_000, Delayed: 1, Claimed: 1, Dead: 4_999_996, Blocked: 1},
		} {
			state := crowded(t, rec)
			run(t, state, queue.Enqueue, &logv1.Enqueue{Queue: "q", DedupId: "x"}, 0)
			run(t, state, queue.Enqueue, &logv1.Enqueue{Queue: "q"}, logv1.Reason_REASON_QUEUE_FULL)
			// A duplicate adds no job, so it succeeds even if the queue is full.
			if again := run(t, state, queue.Enqueue, &logv1.Enqueue{Queue: "q", DedupId: "x"}, 0); !again.GetDuplicate() || again.GetJobId() != 78 {
				t.Errorf("duplicate in a full queue: %v", again)
			}
			run(t, state, queue.Enqueue, &logv1.Enqueue{Queue: "other"}, 0)
		}
	})
	// Guarantee Q23.
	t.Run("done jobs give way only in format 16", func(t *testing.T) {
		state := crowded(t, &storagev1.QueueRecord{Dead: 9_999_998})
		for range 2 {
			id := run(t, state, queue.Enqueue, &logv1.Enqueue{Queue: "q", RetainMs: 1000}, 0).GetJobId()
			job := run(t, state, queue.ClaimJobs, &logv1.ClaimJobs{Queue: "q", LeaseId: 1}, 0).GetJobs()[0]
			run(t, state, queue.AckJob, &logv1.AckJob{Queue: "q", JobId: id, Receipt: job.GetReceipt()}, 0)
		}
		for _, state.Format = range []uint32{15, 17} {
			run(t, state, queue.Enqueue, &logv1.Enqueue{Queue: "q"}, logv1.Reason_REASON_QUEUE_FULL)
		}
		state.Format = 16
		for oldest := uint64(1); oldest <= 2; oldest++ {
			if _, refusal := queue.GetJob(state.Reader(1), &queryv1.GetJob{Queue: "q", JobId: oldest}); refusal != nil {
				t.Errorf("job %d was removed too early: %v", oldest, refusal)
			}
			run(t, state, queue.Enqueue, &logv1.Enqueue{Queue: "q"}, 0)
			if _, refusal := queue.GetJob(state.Reader(1), &queryv1.GetJob{Queue: "q", JobId: oldest}); refusal == nil {
				t.Errorf("job %d is still retained", oldest)
			}
		}
		run(t, state, queue.Enqueue, &logv1.Enqueue{Queue: "q"}, logv1.Reason_REASON_QUEUE_FULL)
	})
	t.Run("waiting workers", func(t *testing.T) {
		state := crowded(t, &storagev1.QueueRecord{Waiting: 100_000})
		wait := &logv1.ClaimJobs{Queue: "q", LeaseId: 1, WaitMs: -1}
		run(t, state, queue.ClaimJobs, wait, logv1.Reason_REASON_TOO_MANY)
		run(t, state, queue.ClaimJobs, &logv1.ClaimJobs{Queue: "q", LeaseId: 1}, 0)
	})
	t.Run("bytes", func(t *testing.T) {
		state := crowded(t, &storagev1.QueueRecord{})
		for _, size := range []int{9 << 20, 3 << 20, 3 << 20, 3 << 20, 1} {
			run(t, state, queue.Enqueue, &logv1.Enqueue{Queue: "q", Body: make([]byte, size)}, 0)
		}
		peeked, _ := queue.PeekJobs(state.Reader(1), &queryv1.PeekJobs{Queue: "q"})
		if len(peeked.GetJobs()) != 1 || !peeked.GetMore() {
			t.Errorf("a page has %d jobs, more %v", len(peeked.GetJobs()), peeked.GetMore())
		}
		// The large one alone, then two that fit, then the rest.
		for _, want := range []int{1, 2, 2, 0} {
			got := run(t, state, queue.ClaimJobs, &logv1.ClaimJobs{Queue: "q", LeaseId: 1, Max: 10}, 0)
			if len(got.GetJobs()) != want {
				t.Errorf("claimed %d jobs, want %d", len(got.GetJobs()), want)
			}
		}
	})
}

// Promise Q6: the history keeps the last attempts.
func TestJobHistoryIsBounded(t *testing.T) {
	state := crowded(t, &storagev1.QueueRecord{})
	id := run(t, state, queue.Enqueue, &logv1.Enqueue{Queue: "q", MaxAttempts: 100, BackoffMs: -1}, 0).GetJobId()
	for range 40 {
		job := run(t, state, queue.ClaimJobs, &logv1.ClaimJobs{Queue: "q", LeaseId: 1}, 0).GetJobs()[0]
		run(t, state, queue.NackJob, &logv1.NackJob{Queue: "q", JobId: id, Receipt: job.GetReceipt(), DelayMs: -1}, 0)
	}
	answer, _ := queue.GetJob(state.Reader(1), &queryv1.GetJob{Queue: "q", JobId: id})
	history := answer.GetJob().GetHistory()
	if len(history) != 16 || history[0].GetAttempt() != 25 || history[15].GetAttempt() != 40 {
		t.Errorf("history is %v", history)
	}
}
