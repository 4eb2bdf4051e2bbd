package test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/lease"
	"github.com/conclavehq/conclave/recipes/model"
	"github.com/conclavehq/conclave/recipes/queue"
	"github.com/conclavehq/conclave/statemachine/store"
)

// configured has the hot tables that keep records although nothing is held, awaited or queued. Only an
// administrator's command adds those, and each table has a limit or a command that removes them.
var configured = []keys.Table{
	keys.Meta, keys.Schedule, keys.ScheduleWake,
	keys.NodeRecord, keys.NamespaceRecord, keys.NamespaceCount, keys.SystemRecord, keys.ShardRow, keys.DeletedName,
	keys.RightsRecord, keys.UserRecord, keys.RoleRecord, keys.RightsChange,
}

// untilTimers is the memory that a drained transcript may take until its timers fire: lock-delays, the
// reasons of breaks and handovers, and rate limits that are not full yet.
const untilTimers = 1200

// drain ends all sessions, removes the jobs that are not done or dead, and undoes what administrators have
// set for single resources.
func drain(s *tally) {
	s.Helper()
	s.state.Begin(1, s.clock, 0).SetFloor(1<<62, true)
	names := func(table keys.Table) (all []string) {
		for _, r := range s.state.Records(1, table) {
			name, _, _ := keys.ReadName(r.Key[keys.HeaderLen:])
			all = append(all, name)
		}
		return all
	}
	leases, _ := lease.ListLeases(s.state.Reader(1), &queryv1.ListLeases{Limit: 1000})
	for _, lease := range leases.GetLeases() {
		s.must("revoke-lease id=%d", lease.GetLeaseId())
	}
	s.expire(0)
	for _, queue := range names(keys.Queue) {
		for _, state := range []string{"BLOCKED", "DELAYED", "READY"} {
			s.must("purge-queue queue='%s' state=%s", queue, state)
		}
		s.must("resume-queue queue='%s'", queue)
	}
	for _, name := range names(keys.Rate) {
		s.must("set-rate name='%s'", name)
	}
	for _, name := range names(keys.Mutex) {
		s.try("set-mutex-limit name='%s' remove=true", name) // most have no limit
	}
}

// inMemory returns the memory that the records outside the configured tables take, and those records.
func inMemory(state *model.State) (bytes int64, records []string) {
	for table := range keys.Table(255) {
		if keys.Where(table) == keys.Cold || slices.Contains(configured, table) {
			continue
		}
		for _, r := range state.Records(1, table) {
			bytes += store.HotMemory(1, int64(len(r.Key)+len(r.Value)))
			records = append(records, fmt.Sprintf("%v: %q", keys.KindOf(r.Key), r.Key[keys.HeaderLen-1:]))
		}
	}
	return bytes, records
}

// Guarantee S8: only live coordination and unfinished jobs take memory. A new recipe's transcripts are covered
// without a change here.
func TestDrainedTranscriptsLeaveNoMemory(t *testing.T) {
	transcripts, err := filepath.Glob("../testdata/*/*.txt")
	if err != nil || len(transcripts) == 0 {
		t.Fatalf("no transcripts: %v", err)
	}
	for _, path := range transcripts {
		t.Run(strings.TrimPrefix(path, "../testdata/"), func(t *testing.T) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			told := newTeller()
			told.tell(t, string(text))
			told.state.Format = model.New().Format
			s := &tally{T: t, state: told.state, clock: told.clock}
			drain(s)
			if bytes, records := inMemory(s.state); bytes > untilTimers {
				t.Errorf("%d bytes are in memory before the timers fire:\n%s", bytes, strings.Join(records, "\n"))
			}
			for due, armed := core.NextDue(s.state.Reader(1)); armed; due, armed = core.NextDue(s.state.Reader(1)) {
				s.expire(max(due-s.clock, 0))
			}
			if _, records := inMemory(s.state); len(records) > 0 {
				t.Errorf("these records stay in memory:\n%s", strings.Join(records, "\n"))
			}
			for _, table := range []keys.Table{keys.Ticket, keys.ColdTimer, keys.JobDone, keys.DedupeClient, keys.DedupeLarge, keys.DedupeResults} {
				if left := s.state.Records(1, table); len(left) > 0 {
					t.Errorf("%d records stay on disk, such as %q", len(left), left[0].Key)
				}
			}
		})
	}
}

// Guarantee S8: a transcript is too short to show what each of many names or clients keeps until its timer fires.
func TestRetainedRecordsTakeNoMemory(t *testing.T) {
	s := newTally(t)
	for i := range 50 {
		s.run(strings.NewReplacer("#", fmt.Sprint(i), "LARGE", strings.Repeat("v", 2000)).Replace(
			"grant-lease id=1# ttl=10s request=c#/1; grant-lease id=2# ttl=10s request=d#/1; " +
				"acquire-mutex name=m# lease=1# request=c#/2; acquire-mutex name=m# lease=2# wait=forever request=d#/2; " +
				"put key=k value=LARGE; put key=k previous=true request=c#/3; add-counter name=n# delta=1; take-ids name=i# count=1; " +
				"set-queue-policy queue=q# retain-done=24h expire-dead=24h; " +
				"enqueue queue=q# dedup=a; claim-jobs queue=q# lease=1#; ack-job queue=q# job=1 receipt=$rev result=r; " +
				"enqueue queue=q# dedup=b; bury-job queue=q# job=2; " +
				"revoke-lease id=1# request=c#/4; revoke-lease id=2# request=d#/3"))
	}
	if _, records := inMemory(s.state); len(records) > 0 {
		t.Errorf("%d records are in memory, such as %s", len(records), records[0])
	}
	if meta := s.state.Records(1, keys.Meta); len(meta) != 1 {
		t.Errorf("the namespace has %d Meta records", len(meta))
	}
	// Guarantee D5: a delayed duplicate of a closed client's request does not apply again.
	if again := s.must("grant-lease id=10 ttl=10s request=c0/1"); !again.GetReplayed() {
		t.Errorf("a duplicate was applied: %v", again)
	}
	// Each step of their removal is bounded, and the last one leaves no timer.
	s.clock += 25 * 3_600_000
	for steps := 0; s.must("expire-timers limit=20").GetExpireTimers().GetMore(); steps++ {
		if s.touched > 20*50 || steps > 20 {
			t.Fatalf("step %d touches %d records", steps, s.touched)
		}
	}
	if _, armed := core.NextDue(s.state.Reader(1)); armed || len(s.state.Records(1, keys.Job)) > 0 {
		t.Error("jobs or timers are left")
	}
}

// Guarantee C6.
func TestCountersAreDeletedInSteps(t *testing.T) {
	s := newTally(t)
	for i := range 2500 {
		s.must("%s name=u/%d", []string{"add-counter delta=1", "take-ids count=1"}[i%2], i)
	}
	var steps []string
	for after := "-"; after != ""; {
		step := s.must("delete-counters name=u/ range-end=u0 after=%s", after).GetDeleteCounters()
		after, steps = step.GetNext(), append(steps, fmt.Sprint(step.GetDeleted()+step.GetKept()))
	}
	if left := len(s.state.Records(1, keys.Counter)); left != 1250 || fmt.Sprint(steps) != "[1000 1000 500]" {
		t.Errorf("%d counters are left after the steps %v", left, steps)
	}
}

// Guarantee Q25: when a later job has taken its slot, a removed job never looks as if it had no result.
func TestLostResultsOfManyJobs(t *testing.T) {
	s := newTally(t)
	s.sessions(1, 1, "24h")
	for id := 1; id <= 2500; id++ {
		s.run(fmt.Sprintf("enqueue queue=q; claim-jobs queue=q lease=1; ack-job queue=q job=%d receipt=$rev result=r", id))
	}
	s.expire(3_600_000)
	for id := range uint64(2500) {
		if end, _ := queue.GetJobOutcome(s.state.Reader(1), &queryv1.GetJobOutcome{Queue: "q", JobId: id + 1}); end.GetResultLoss().String() != "RESULT_LOSS_EXPIRED" {
			t.Fatalf("job %d: %v", id+1, end)
		}
	}
	kept := len(s.state.Records(1, keys.JobLostResult))
	s.must("delete-queue queue=q")
	if left := len(s.state.Records(1, keys.JobLostResult)); kept != 1000 || left != 0 {
		t.Errorf("%d records are kept, and %d after the queue's deletion", kept, left)
	}
}
