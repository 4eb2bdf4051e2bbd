package test

import (
	"strings"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/queue"
)

// Guarantee Q27. The third job, or the queue, has a property that may forbid claiming ahead.
func TestClaimAhead(t *testing.T) {
	for name, c := range map[string]struct {
		third, queue string
		jobs         int
		allowed      bool
	}{
		"ordinary jobs":   {"", "", 4, true},
		"one attempt":     {"max-attempts=1", "", 2, true},
		"a lane":          {"lane=a", "", 1, true}, // lanes take turns
		"a short limit":   {"timeout=1s", "", 2, true},
		"a long limit":    {"timeout=1m", "", 4, true},
		"a large body":    {"body=" + strings.Repeat("x", 257<<10), "", 2, true},
		"a limited queue": {"", "set-queue-policy queue=q max-running=100", 1, false},
		"a queue's rate":  {"", "set-queue-policy queue=q rate='tokens:100 period_ms:1000 burst:100'", 1, false},
		"a paused queue":  {"", "pause-queue queue=q", 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTally(t)
			s.must("grant-lease id=1 ttl=10s")
			for _, options := range []string{"", "", c.third, "", ""} {
				s.must("enqueue queue=q %s", options)
			}
			if c.queue != "" {
				s.must("%s", c.queue)
			}
			got := s.must("claim-jobs queue=q lease=1 max=4 ahead=3 confirms=true").GetClaimJobs()
			if len(got.GetJobs()) != c.jobs || got.GetAllowsAhead() != c.allowed {
				t.Fatalf("got %d jobs and allows_ahead %t, want %d and %t", len(got.GetJobs()), got.GetAllowsAhead(), c.jobs, c.allowed)
			}
			for i, job := range got.GetJobs() {
				if ahead := i > 0; job.GetUnconfirmed() != ahead || job.GetMayStart() != ahead {
					t.Errorf("job %d is %v", i, job)
				}
			}
		})
	}
}

// Guarantee Q27.
func TestCrashCostsNoAttemptAhead(t *testing.T) {
	s := newTally(t)
	for range 3 {
		s.must("enqueue queue=q max-attempts=2")
	}
	s.must("grant-lease id=1 ttl=10s")
	s.must("claim-jobs queue=q lease=1 max=3 ahead=2 confirms=true")
	s.expire(11_000)
	s.must("grant-lease id=2 ttl=10s")
	if got := s.must("claim-jobs queue=q lease=2 max=3 ahead=3 confirms=true").GetClaimJobs().GetJobs(); len(got) > 0 {
		t.Fatalf("jobs that may have crashed a worker were claimed ahead: %v", got)
	}
	jobs := s.must("claim-jobs queue=q lease=2 max=3").GetClaimJobs().GetJobs()
	if len(jobs) != 3 || jobs[0].GetAttempt() != 2 || jobs[1].GetAttempt() != 1 || jobs[2].GetAttempt() != 1 {
		t.Errorf("after the crash, the jobs are %v", jobs)
	}
}

func TestJobIsClaimedAheadAfterOneReturn(t *testing.T) {
	s := newTally(t)
	s.must("enqueue queue=q")
	s.must("grant-lease id=1 ttl=10s")
	claim := func() []*logv1.ClaimedJob {
		return s.must("claim-jobs queue=q lease=1 max=1 ahead=1 confirms=true").GetClaimJobs().GetJobs()
	}
	for returns := range 2 {
		jobs := claim()
		if len(jobs) != 1 {
			t.Fatalf("after %d returns, the jobs are %v", returns, jobs)
		}
		s.must("nack-job queue=q job=%d receipt=%d not-failed=true", jobs[0].GetJobId(), jobs[0].GetReceipt())
	}
	if jobs := claim(); len(jobs) > 0 {
		t.Errorf("a job that keeps being returned was claimed ahead: %v", jobs)
	}
}

func TestDeadJobSaysThatItMayNotHaveStarted(t *testing.T) {
	for _, c := range []struct {
		format     uint32
		extensions int // the first confirms the claim
		says       bool
	}{{17, 1, true}, {17, 2, false}, {16, 1, false}} {
		s := newTally(t)
		s.state.Format = c.format
		s.must("enqueue queue=q max-attempts=1")
		s.must("grant-lease id=1 ttl=10s")
		job := s.must("claim-jobs queue=q lease=1 confirms=true").GetClaimJobs().GetJobs()[0]
		for range c.extensions {
			s.must("extend-claim queue=q job=%d receipt=%d", job.GetJobId(), job.GetReceipt())
		}
		s.expire(11_000)
		page, _ := queue.PeekJobs(s.state.Reader(1), &queryv1.PeekJobs{Queue: "q", State: logv1.JobState_JOB_STATE_DEAD})
		if reason := page.GetJobs()[0].GetHistory()[0].GetReason(); strings.Contains(reason, "may not have started") != c.says {
			t.Errorf("%+v: the reason is %q", c, reason)
		}
	}
}

func TestReturnedJobsDoNotHideTheBacklogsAge(t *testing.T) {
	s := newTally(t)
	s.sessions(1, 1, "1h")
	for range 200 {
		s.must("enqueue queue=q body=x")
	}
	jobs := s.must("claim-jobs queue=q lease=1 max=50").GetClaimJobs().GetJobs()
	s.expire(10_000)
	for _, job := range jobs {
		s.must("nack-job queue=q job=%d receipt=%d delay=0 not-failed=true", job.GetJobId(), job.GetReceipt())
	}
	queue, _ := queue.GetQueue(s.begin(), &queryv1.GetQueue{Queue: "q"})
	if stats := queue.GetStats(); stats.GetReady() != 200 || stats.GetOldestReadyMs() != 10_000 {
		t.Errorf("the queue's statistics are %v", stats)
	}
}
