package test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/queue"
)

// crashLoop restarts a process with a worker for each queue until no job is left to run. The process crashes
// whenever it has the job with the body "crash", before it finishes any other. It returns the dead jobs.
func crashLoop(s *tally, claimFor string, queues ...string) (dead []*queryv1.JobInfo) {
	s.Helper()
	for start := 1; start <= 100; start++ {
		var acks []string
		crashes := false
		for i, queue := range queues {
			lease := 10*start + i
			s.must("grant-lease id=%d ttl=10s card='host:\"h\" pid:%d'", lease, start)
			for _, job := range s.must("claim-jobs queue=%s lease=%d max=8 claim=%s", queue, lease, claimFor).GetClaimJobs().GetJobs() {
				crashes = crashes || string(job.GetBody()) == "crash"
				acks = append(acks, fmt.Sprintf("ack-job queue=%s job=%d receipt=%d", queue, job.GetJobId(), job.GetReceipt()))
			}
		}
		for _, ack := range acks {
			if !crashes {
				s.must("%s", ack)
			}
		}
		s.expire(5_000) // a short claim ends before its session
		s.expire(65_000)
	}
	for _, name := range queues {
		page, _ := queue.PeekJobs(s.state.Reader(1), &queryv1.PeekJobs{Queue: name, State: logv1.JobState_JOB_STATE_DEAD})
		dead = append(dead, page.GetJobs()...)
		if q, _ := queue.GetQueue(s.state.Reader(1), &queryv1.GetQueue{Queue: name}); q.GetStats().GetReady()+q.GetStats().GetDelayed() > 0 {
			s.Errorf("jobs are left: %v", q)
		}
	}
	if left := s.state.Records(1, keys.JobSuspect); len(left) > 0 {
		s.Errorf("%d processes still count as running a suspect", len(left))
	}
	return dead
}

// Guarantee Q24.
func TestCrashingJobDiesAlone(t *testing.T) {
	for _, attempts := range []int{2, 3, 10} {
		for _, claimFor := range []string{"2s", "30s"} {
			for format, want := range map[uint32]int{15: 8, 16: 1, 17: 1} {
				s := newTally(t)
				s.state.Format = format
				for i, body := range strings.Fields("a b crash c d e f g") {
					s.must("enqueue queue=%s body=%s max-attempts=%d", []string{"one", "other"}[i%2], body, attempts)
				}
				dead := crashLoop(s, claimFor, "one", "other")
				if len(dead) != want {
					t.Fatalf("format %d, %d attempts, claims of %s: %d jobs are dead, want %d", format, attempts, claimFor, len(dead), want)
				}
				if last := dead[0].GetHistory()[attempts-1]; format >= 16 &&
					(string(dead[0].GetBody()) != "crash" || !strings.Contains(last.GetReason(), "may crash its workers")) {
					t.Errorf("the dead job is %v", dead[0])
				}
			}
		}
	}
}

// suspects enqueues n jobs, and loses their worker twice.
func suspects(s *tally, n int) {
	for range n {
		s.must("enqueue queue=q")
	}
	for lease := 101; lease <= 102; lease++ {
		s.must("grant-lease id=%d ttl=1s", lease)
		for range n/1000 + 1 {
			s.must("claim-jobs queue=q lease=%d max=1000", lease)
		}
		s.expire(1000)
	}
	s.sessions(1, 2, "1h")
}

func (s *tally) queueStats() *queryv1.QueueStats {
	q, _ := queue.GetQueue(s.state.Reader(1), &queryv1.GetQueue{Queue: "q"})
	return q.GetStats()
}

// Guarantee Q24: a suspect holds up no other job, and goes to any waiting worker that can take it.
func TestSuspectsWaitForAFreeProcess(t *testing.T) {
	s := newTally(t)
	suspects(s, 3)
	s.must("enqueue queue=q")
	if jobs := s.must("claim-jobs queue=q lease=1 max=8").GetClaimJobs().GetJobs(); len(jobs) != 2 || jobs[0].GetJobId() != 1 || jobs[1].GetJobId() != 4 {
		t.Fatalf("the first worker got %v", jobs)
	}
	s.run("claim-jobs queue=q lease=1 max=8 wait=forever; claim-jobs queue=q lease=2 max=8 wait=forever")
	s.expire(2000)
	if q := s.queueStats(); q.GetClaimed() != 3 || q.GetDelayed() != 1 || q.GetWaitingWorkers() != 1 {
		t.Fatalf("the second worker did not get one suspect: %v", q)
	}
	s.must("cancel-job queue=q job=1")
	s.expire(2000)
	if q := s.queueStats(); q.GetClaimed() != 3 || q.GetDelayed() != 0 || q.GetWaitingWorkers() != 0 {
		t.Errorf("the first worker did not get the last suspect: %v", q)
	}
}

// Guarantee Q24: a suspect that keeps running, as when it waits for the other one, excludes it for 30 s.
func TestSuspectsExcludeOthersForALimitedTime(t *testing.T) {
	for format, want := range map[uint32]int64{16: 1, 17: 2} {
		s := newTally(t)
		s.state.Format = format
		suspects(s, 3)
		s.run("claim-jobs queue=q lease=1 max=8 claim=1h; claim-jobs queue=q lease=1 max=8 claim=1h wait=forever")
		if s.expire(29_000); s.queueStats().GetClaimed() != 1 {
			t.Fatalf("format %d, after 29 s: %v", format, s.queueStats())
		}
		if job, _ := queue.GetJob(s.state.Reader(1), &queryv1.GetJob{Queue: "q", JobId: 2}); !job.GetJob().GetSuspect() {
			t.Errorf("the waiting job is not shown as a suspect: %v", job)
		}
		if s.expire(2_000); s.queueStats().GetClaimed() != want {
			t.Errorf("format %d, after 31 s: %v", format, s.queueStats())
		}
		s.state.Format = 17
		if s.must("delete-queue queue=q"); len(s.state.Records(1, keys.JobSuspect)) > 0 {
			t.Errorf("format %d: the process still counts as running a suspect", format)
		}
	}
}

// Guarantee Q24.
func TestContainersAreDifferentProcesses(t *testing.T) {
	s := newTally(t)
	suspects(s, 3)
	for i, c := range []struct {
		process string
		jobs    int
	}{{"a", 1}, {"b", 1}, {"a", 0}} {
		s.expire(2000)
		claim := s.must(`claim-jobs queue=q lease=%d max=8 card='identity:"w" host:"h" pid:1 labels{key:"process" value:%q}'`, 1+i/2, c.process)
		if jobs := claim.GetClaimJobs().GetJobs(); len(jobs) != c.jobs {
			t.Errorf("claim %d got %v", i, jobs)
		}
	}
}

// A worker that closes its session has not crashed.
func TestClosedSessionsMakeNoSuspects(t *testing.T) {
	s := newTally(t)
	s.run("enqueue queue=q; enqueue queue=q")
	for lease := 1; lease <= 4; lease++ {
		s.sessions(lease, lease, "1h")
		if jobs := s.must("claim-jobs queue=q lease=%d max=2", lease).GetClaimJobs().GetJobs(); len(jobs) != 2 {
			t.Fatalf("session %d got %d jobs", lease, len(jobs))
		}
		s.must("revoke-lease id=%d", lease)
	}
}

func TestPostponingIsBounded(t *testing.T) {
	s := newTally(t)
	suspects(s, 1500)
	s.must("claim-jobs queue=q lease=1 max=2")
	if q := s.queueStats(); q.GetDelayed() != 1000 {
		t.Errorf("one claim has postponed %d jobs", q.GetDelayed())
	}
}
