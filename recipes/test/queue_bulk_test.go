package test

import (
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/model"
)

// bulkWorld returns a world with the session 1, for tests that need no simulation.
func bulkWorld(t *testing.T) *queueWorld {
	w := &queueWorld{t: t, state: model.New(), sim: &simQueue{}}
	w.newLease(1)
	return w
}

func (w *queueWorld) fill(n int, job *logv1.Enqueue) {
	job.Queue = worldQueue
	for range n {
		w.must(&logv1.Command{Body: &logv1.Command_Enqueue{Enqueue: job}})
	}
}

func (w *queueWorld) stats() *queryv1.QueueStats {
	return w.ask(&queryv1.Query{Body: &queryv1.Query_GetQueue{GetQueue: &queryv1.GetQueue{Queue: worldQueue}}}).GetGetQueue().GetStats()
}

// purgeInSteps runs a purge to its end, and calls between after each step but the last.
func (w *queueWorld) purgeInSteps(state logv1.JobState, between func()) (removed int64, steps int) {
	var cursor *logv1.JobCursor
	for steps = 1; steps < 10; steps++ {
		step := w.must(&logv1.Command{Body: &logv1.Command_PurgeQueue{PurgeQueue: &logv1.PurgeQueue{
			Queue: worldQueue, State: state, Cursor: cursor,
		}}}).GetPurgeQueue()
		if step.GetRemoved() > 1000 {
			w.t.Errorf("one step removed %d jobs", step.GetRemoved())
		}
		removed += step.GetRemoved()
		if cursor = step.GetNext(); cursor == nil {
			return removed, steps
		}
		between()
	}
	w.t.Fatal("the purge does not end")
	return 0, 0
}

// Promise Q14: a purge ends although producers are faster, and spares their jobs.
func TestPurgeEndsDespiteProducers(t *testing.T) {
	for _, state := range []logv1.JobState{logv1.JobState_JOB_STATE_UNSPECIFIED, ready} {
		w := bulkWorld(t)
		w.fill(1100, &logv1.Enqueue{Priority: 1})
		w.fill(100, &logv1.Enqueue{Priority: -1})
		removed, steps := w.purgeInSteps(state, func() {
			w.fill(1100, &logv1.Enqueue{Priority: 1})
			w.fill(1, &logv1.Enqueue{})
		})
		if left := w.stats().GetReady(); removed != 1200 || steps != 2 || left != 1101 {
			t.Errorf("%v: %d removed in %d steps, %d left", state, removed, steps, left)
		}
	}
}

// Promise Q14: no job of a group reaches a worker because the one before it was removed.
func TestPurgeStartsNoJobOfAGroup(t *testing.T) {
	w := bulkWorld(t)
	w.fill(1, &logv1.Enqueue{Group: "g", DelayMs: 60_000})
	w.fill(1100, &logv1.Enqueue{Group: "g"})
	w.must(&logv1.Command{Body: &logv1.Command_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{Queue: worldQueue, LeaseId: 1, WaitMs: -1}}})
	if removed, _ := w.purgeInSteps(logv1.JobState_JOB_STATE_UNSPECIFIED, func() {}); removed != 1101 || len(w.granted) > 0 {
		t.Errorf("%d removed, granted %v", removed, w.granted)
	}
}

// A purge of ready jobs spares those that only became ready through it.
func TestPurgeOfReadyJobsSparesBlockedOnes(t *testing.T) {
	w := bulkWorld(t)
	w.fill(1, &logv1.Enqueue{Group: "g"})
	w.fill(1100, &logv1.Enqueue{})
	w.fill(2, &logv1.Enqueue{Group: "g"})
	removed, _ := w.purgeInSteps(ready, func() {})
	if stats := w.stats(); removed != 1101 || stats.GetReady() != 1 || stats.GetBlocked() != 1 {
		t.Errorf("%d removed, left %v", removed, stats)
	}
}

func TestPurgeStepsAreBoundedInBytes(t *testing.T) {
	w := bulkWorld(t)
	w.fill(20, &logv1.Enqueue{Body: make([]byte, 1<<20)})
	if removed, steps := w.purgeInSteps(ready, func() {}); removed != 20 || steps != 3 {
		t.Errorf("%d removed in %d steps", removed, steps)
	}
}

func (w *queueWorld) deleteStep(cursor *logv1.JobCursor) *logv1.DeleteQueueResult {
	return w.must(&logv1.Command{Body: &logv1.Command_DeleteQueue{DeleteQueue: &logv1.DeleteQueue{Queue: worldQueue, Cursor: cursor}}}).GetDeleteQueue()
}

// Promise Q15: the slots that a deletion frees go only to later jobs.
func TestDeleteStartsNoJob(t *testing.T) {
	w := bulkWorld(t)
	w.must(&logv1.Command{Body: &logv1.Command_SetQueuePolicy{SetQueuePolicy: &logv1.SetQueuePolicy{Queue: worldQueue, MaxRunning: new(int64(1))}}})
	w.fill(2100, &logv1.Enqueue{})
	for range 2 { // the second one waits
		w.must(&logv1.Command{Body: &logv1.Command_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{Queue: worldQueue, LeaseId: 1, WaitMs: -1}}})
	}
	next := w.deleteStep(nil).GetNext()
	w.fill(1, &logv1.Enqueue{})
	for next != nil {
		next = w.deleteStep(next).GetNext()
	}
	if stats := w.stats(); len(w.granted) != 1 || stats.GetClaimed() != 1 || stats.GetPause() != nil {
		t.Errorf("granted %v, left %v", w.granted, stats)
	}
}

func TestPauseAfterAnInterruptedDeletion(t *testing.T) {
	for name, test := range map[string]struct {
		format   uint32
		earlier  *logv1.PauseQueue
		pausedMS int64
	}{
		"format 13":         {13, nil, 0},
		"no pause":          {14, nil, 30_000},
		"a shorter pause":   {14, &logv1.PauseQueue{Queue: worldQueue, ForMs: 1000}, 30_000},
		"a longer pause":    {14, &logv1.PauseQueue{Queue: worldQueue, ForMs: 60_000}, 60_000},
		"an unending pause": {14, &logv1.PauseQueue{Queue: worldQueue}, 0},
	} {
		w := bulkWorld(t)
		w.state.Format = test.format
		w.fill(1001, &logv1.Enqueue{})
		if test.earlier != nil {
			w.must(&logv1.Command{Body: &logv1.Command_PauseQueue{PauseQueue: test.earlier}})
		}
		w.deleteStep(nil)
		if pause := w.stats().GetPause(); (pause != nil) != (test.format == 14) || pause.GetUntilMs() != test.pausedMS {
			t.Errorf("%s: the pause is %v", name, pause)
		}
	}
}

// Promise Q15: a job that is enqueued during a deletion is not lost.
func TestDeleteKeepsNewJobs(t *testing.T) {
	w := bulkWorld(t)
	w.fill(1100, &logv1.Enqueue{})
	step := w.deleteStep
	first := step(nil)
	w.fill(1, &logv1.Enqueue{})
	if last := step(first.GetNext()); last.GetRemoved() != 100 || last.GetNext() != nil || last.GetNewJobs() != 1 || w.stats().GetReady() != 1 {
		t.Errorf("%v, left %v", last, w.stats())
	}
	// A step of an earlier deletion finds the queue gone, and does not create it again.
	step(nil)
	if late := step(first.GetNext()); late.GetNext() != nil || w.stats() != nil {
		t.Errorf("%v, left %v", late, w.stats())
	}
}
