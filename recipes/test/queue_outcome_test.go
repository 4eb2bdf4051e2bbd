package test

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// endWorld ends jobs in all ways, and remembers how.
type endWorld struct {
	*queueWorld
	want map[uint64]logv1.JobOutcome
}

func newEndWorld(t *testing.T) *endWorld {
	return &endWorld{newFlowWorld(t, 1).queueWorld, map[uint64]logv1.JobOutcome{}}
}

func (w *endWorld) do(format string, args ...any) (*logv1.Result, []*queryv1.Event) {
	w.t.Helper()
	cmd := &logv1.Command{}
	if err := prototext.Unmarshal(fmt.Appendf(nil, "namespace_id:1 "+format, args...), cmd); err != nil {
		w.t.Fatal(err)
	}
	result, events := w.state.Apply(cmd, core.Clock(w.sim.clock), 0)
	if result.GetRefusal() != nil {
		w.t.Fatalf("%v: %v", cmd, result.GetRefusal())
	}
	return result, events
}

// end adds a job and ends it.
func (w *endWorld) end(dedupID string, how logv1.JobOutcome) uint64 {
	w.do(`enqueue{queue:"q" dedup_id:%q max_attempts:1}`, dedupID)
	claimed, _ := w.do(`claim_jobs{queue:"q" lease_id:1 max:1}`)
	job := claimed.GetClaimJobs().GetJobs()[0]
	_, events := w.do(map[logv1.JobOutcome]string{
		logv1.JobOutcome_JOB_OUTCOME_DONE:     `ack_job{queue:"q" job_id:%d receipt:%d}`,
		logv1.JobOutcome_JOB_OUTCOME_DEAD:     `nack_job{queue:"q" job_id:%d receipt:%d}`,
		logv1.JobOutcome_JOB_OUTCOME_CANCELED: `cancel_job{queue:"q" job_id:%d reason:"%d"}`,
	}[how], job.GetJobId(), job.GetReceipt())
	if end := events[len(events)-1].GetJobEnd(); end.GetOutcome() != how || end.GetJobId() != job.GetJobId() || end.GetDedupId() != dedupID {
		w.t.Fatalf("job %d ended as %v, and the event is %v", job.GetJobId(), how, end)
	}
	w.want[job.GetJobId()] = how
	return job.GetJobId()
}

func (w *endWorld) outcome(id uint64, dedupID string) *queryv1.GetJobOutcomeResult {
	query := &queryv1.GetJobOutcome{Queue: "q", JobId: id, DedupId: dedupID}
	return w.ask(&queryv1.Query{Body: &queryv1.Query_GetJobOutcome{GetJobOutcome: query}}).GetGetJobOutcome()
}

// check requires that no outcome up to last is wrong, and that those from an ID on are known.
func (w *endWorld) check(knownFrom, last uint64) {
	w.t.Helper()
	for id := range last + 1 {
		got, want := w.outcome(id, "").GetOutcome(), cmp.Or(w.want[id], logv1.JobOutcome_JOB_OUTCOME_UNKNOWN)
		if got != want && (id >= knownFrom || got != logv1.JobOutcome_JOB_OUTCOME_UNKNOWN) {
			w.t.Fatalf("job %d is %v, want %v", id, got, want)
		}
	}
}

func (w *endWorld) requireAtMost(records int) {
	w.t.Helper()
	for _, table := range []keys.Table{keys.JobEnd, keys.JobEndOrder, keys.JobLastDedup, keys.JobCompletion, keys.JobDedup} {
		if n := len(w.state.Records(1, table)); n > records {
			w.t.Errorf("table %#x has %d records, want at most %d", table, n, records)
		}
	}
}

// Promise Q22.
func TestOutcomes(t *testing.T) {
	w := newEndWorld(t)
	const jobs = 2500
	for n := range jobs {
		w.do(`set_queue_policy{queue:"q" retain_done_ms:%d expire_dead_ms:3 free_dedup_on_death:true}`, 3*w.rng.IntN(2))
		dedupID := []string{"", "shared", fmt.Sprint(n)}[w.rng.IntN(3)]
		id := w.end(dedupID, logv1.JobOutcome_JOB_OUTCOME_DONE+logv1.JobOutcome(w.rng.IntN(3)))
		w.sim.clock++
		w.do(`expire_timers{}`)
		if got := w.outcome(0, dedupID); dedupID != "" && (got.GetJobId() != id || got.GetOutcome() != w.want[id]) {
			t.Fatalf("%q selects %v, want job %d", dedupID, got, id)
		}
	}
	w.check(jobs-990, jobs+10)
	w.requireAtMost(1000)
	w.do(`delete_queue{queue:"q"}`)
	w.requireAtMost(0)
	w.check(w.end("", logv1.JobOutcome_JOB_OUTCOME_DONE), jobs+10)
	w.requireAtMost(0) // a plain ack writes no record
}

// A job that left no record, or an ID that a restore has skipped, must not look done.
func TestOutcomesAcrossUpgradeAndRestore(t *testing.T) {
	w := newEndWorld(t)
	w.state.Format = 14
	w.end("a", logv1.JobOutcome_JOB_OUTCOME_CANCELED)
	w.requireAtMost(0)
	w.state.Format = 15
	first := w.end("", logv1.JobOutcome_JOB_OUTCOME_DONE)
	w.state.Format = 0 // a new leader that has not read the membership
	w.end("", logv1.JobOutcome_JOB_OUTCOME_CANCELED)
	w.check(first, 10)
	w.state.Format = 15
	w.do(`refound{floor:100 skip:10}`)
	w.check(w.end("", logv1.JobOutcome_JOB_OUTCOME_DONE), 200)
}

func TestDoneJobsAreListedByCompletion(t *testing.T) {
	w := newEndWorld(t)
	for range 3 {
		w.do(`enqueue{queue:"q" retain_ms:1000}`)
	}
	claimed, _ := w.do(`claim_jobs{queue:"q" lease_id:1 max:3}`)
	for _, id := range []int{3, 1, 2} {
		w.do(`ack_job{queue:"q" job_id:%d receipt:%d}`, id, claimed.GetRevision())
	}
	var got []uint64
	for after := new(queryv1.JobPosition); after != nil; {
		search := &queryv1.SearchJobs{Queue: "q", State: logv1.JobState_JOB_STATE_DONE, ByCompletion: true, Limit: 1, After: after}
		page := w.ask(&queryv1.Query{Body: &queryv1.Query_SearchJobs{SearchJobs: search}}).GetSearchJobs()
		got, after = append(got, page.GetJobs()[0].GetJobId()), page.GetNext()
	}
	if !slices.Equal(got, []uint64{2, 1, 3}) {
		t.Errorf("the done jobs are %v", got)
	}
}
