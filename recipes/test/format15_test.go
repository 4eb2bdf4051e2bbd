package test

import (
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// inFormats checks a count before format 15, whose entries must replay unchanged, and from it.
func inFormats(t *testing.T, before, from int, count func(s *tally) int) {
	t.Helper()
	for format, want := range map[uint32]int{14: before, 15: from} {
		s := newTally(t)
		s.state.Format = format
		s.sessions(1, 3, "1h")
		if got := count(s); got != want {
			t.Errorf("format %d: got %d, want %d", format, got, want)
		}
	}
}

// Promise R2.
func TestTransactionCannotEndItsOwnClaims(t *testing.T) {
	for _, second := range []string{"nack_job", "ack_job"} {
		inFormats(t, 2, 0, func(s *tally) int {
			s.run("enqueue queue=q; claim-jobs queue=q lease=1; claim-jobs queue=q lease=2 wait=1m; claim-jobs queue=q lease=3 wait=1m")
			result := s.try(`txn success='nack_job{queue:"q" job_id:1 receipt:3}' success='txn{success{%s{queue:"q" job_id:1 receipt:6}}}'`, second)
			return len(result.GetTxn().GetResults())
		})
	}
}

func TestCounterWithoutIDsCanBeSetBelowZero(t *testing.T) {
	inFormats(t, 0, -3, func(s *tally) int {
		s.run("take-ids name=ids count=1")
		if s.try("set-counter name=ids value=-3").GetRefusal() == nil {
			t.Error("a counter was set below its IDs")
		}
		return int(s.try("set-counter name=n value=-3").GetSetCounter().GetAfter())
	})
}

// Guarantee M22: the multi-lock needs b, but is queued at a.
func TestDeadlockThroughAMultiLock(t *testing.T) {
	inFormats(t, 0, 2, func(s *tally) int {
		s.must("acquire-mutex name=a lease=1")
		b := s.must("acquire-mutex name=b lease=2").GetAcquireMutex().GetToken()
		x := s.must("acquire-mutex name=x lease=3").GetAcquireMutex().GetToken()
		s.must(`acquire-locks parts='name:"a"' parts='name:"b"' lease=3 ask=1 wait=forever keeps='name:"x" token:%d'`, x)
		return len(s.try(`acquire-mutex name=x lease=2 wait=forever keeps='name:"b" token:%d'`, b).GetRefusal().GetCircle())
	})
}

// Guarantee M22: the waiter for three units blocks nobody, because it is canceled at its turn.
func TestNoDeadlockBehindAWaiterOverTheLimit(t *testing.T) {
	inFormats(t, 2, 0, func(s *tally) int {
		const acquire = `acquire-locks parts='name:"s" units:%d room:3' lease=%d ask=1 wait=forever`
		s.sessions(4, 5, "1h")
		kept := s.must(acquire, 1, 3).GetAcquireLocks()
		s.must(acquire, 2, 1)
		s.must(acquire, 1, 4)
		s.must(acquire, 3, 5)
		s.must("set-mutex-limit name=s limit=2")
		x := s.must("acquire-mutex name=x lease=2").GetAcquireMutex().GetToken()
		s.must(`acquire-mutex name=x lease=3 wait=forever keeps='name:"s" token:%d slot:%d'`, kept.GetToken(), kept.GetSlots()[0])
		return len(s.try(acquire+` keeps='name:"x" token:%d'`, 1, 2, x).GetRefusal().GetCircle())
	})
}

// Guarantee M22: the waiter for three units keeps x, and never gets the turn at which it would be canceled.
func TestDeadlockThroughAWaiterOverTheLimit(t *testing.T) {
	inFormats(t, 2, 2, func(s *tally) int {
		const acquire = `acquire-locks parts='name:"s" units:%d room:3' lease=%d ask=1 wait=forever`
		kept := s.must(acquire, 2, 1).GetAcquireLocks()
		s.must(acquire, 2, 3)
		x := s.must("acquire-mutex name=x lease=2").GetAcquireMutex().GetToken()
		s.must(acquire+` keeps='name:"x" token:%d'`, 3, 2, x)
		s.must("set-mutex-limit name=s limit=2")
		return len(s.try(`acquire-mutex name=x lease=1 wait=forever keeps='name:"s" token:%d slot:%d'`, kept.GetToken(), kept.GetSlots()[0]).GetRefusal().GetCircle())
	})
}

// Guarantee M22: the waiter for three units gets no turn while the caller keeps s exclusively.
func TestDeadlockThroughAWaiterOverTheLimitOfAnExclusiveHold(t *testing.T) {
	inFormats(t, 2, 2, func(s *tally) int {
		kept := s.must("acquire-mutex name=s lease=1").GetAcquireMutex().GetToken()
		x := s.must("acquire-mutex name=x lease=2").GetAcquireMutex().GetToken()
		s.must(`acquire-locks parts='name:"s" units:3 room:3' lease=2 ask=1 wait=forever keeps='name:"x" token:%d'`, x)
		s.must("set-mutex-limit name=s limit=2")
		return len(s.try(`acquire-mutex name=x lease=1 wait=forever keeps='name:"s" token:%d'`, kept).GetRefusal().GetCircle())
	})
}

// Guarantee M15: the writer waits for the slot that the nested request keeps.
func TestAQueuedSharerPassesAWriter(t *testing.T) {
	inFormats(t, 0, 1, func(s *tally) int {
		const acquire = `acquire-locks parts='name:"s" units:1 room:2' lease=%d ask=%d wait=forever`
		other, kept := s.must(acquire, 1, 1).GetAcquireLocks(), s.must(acquire, 2, 1).GetAcquireLocks()
		s.must("acquire-mutex name=s lease=3 wait=forever")
		s.must(acquire+` keeps='name:"s" token:%d slot:1'`, 2, 2, kept.GetToken())
		s.must(`release-locks holds='name:"s" token:%d slot:0'`, other.GetToken())
		if s.must(`cancel-locks parts='name:"s"' lease=2 ask=2`).GetCancelLocks().GetReleased() {
			return 1
		}
		return 0
	})
}

// Guarantee M22: the caller keeps both slots.
func TestDeadlockOverSeveralHoldsOfASemaphore(t *testing.T) {
	inFormats(t, 0, 1, func(s *tally) int {
		const acquire, keeps = `acquire-locks parts='name:"s" units:1 room:2' lease=1 ask=%d wait=forever`, ` keeps='name:"s" token:%d slot:%d'`
		first, second := s.must(acquire, 1).GetAcquireLocks(), s.must(acquire, 2).GetAcquireLocks()
		third := s.try(acquire+keeps+keeps, 3, first.GetToken(), first.GetSlots()[0], second.GetToken(), second.GetSlots()[0])
		return len(third.GetRefusal().GetCircle())
	})
}

func TestWaitsLeaveNoQueue(t *testing.T) {
	inFormats(t, 5, 2, func(s *tally) int {
		s.run("pause-queue queue=paused; enqueue queue=used; cancel-job queue=used job=1")
		for _, queue := range []string{"paused", "used", "timeout", "timeout", "canceled"} {
			s.must("claim-jobs queue=%s lease=1 wait=1s", queue)
		}
		s.run("cancel-claim queue=canceled lease=1; claim-jobs queue=revoked lease=2 wait=forever; revoke-lease id=2")
		s.expire(1000)
		return len(s.state.Records(1, keys.Queue))
	})
}

// The rate changes each second for a minute, but always gives a token in three seconds.
func TestRateChangeKeepsTheRefill(t *testing.T) {
	rates := []string{"tokens:20 period_ms:60000", "tokens:1 period_ms:3000", "tokens:10000000 period_ms:30000000000"}
	for set, take := range map[string]string{"set-rate name=r": "take-rate name=r tokens=1", "set-queue-policy queue=q": "claim-jobs queue=q lease=1"} {
		inFormats(t, 1, 20, func(s *tally) (granted int) {
			for second := range 60 {
				s.must("enqueue queue=q")
				s.must("%s rate='%s burst:1'", set, rates[second%len(rates)])
				if result := s.try("%s", take); result.GetTakeRate() != nil || len(result.GetClaimJobs().GetJobs()) > 0 {
					granted++
				}
				s.clock += 1000
			}
			return granted
		})
	}
}

// Promise S6: at a limit, a schedule adds a job only in place of its last one, and loses no time.
func TestScheduleAtALimit(t *testing.T) {
	s := newTally(t)
	s.must(`put-schedule name=s schedule='cron:"c" job{queue:"q"}' due=10s`)
	fire := func(times string, want int) {
		t.Helper()
		if got := s.must("fire-schedule name=s version=2 next=1m %s", times).GetFireSchedule().GetJobIds(); len(got) != want {
			t.Fatalf("%s: jobs %v, want %d", times, got, want)
		}
	}
	fire("at-limit=true due=10s times=10s times=20s", 1)
	fire("at-limit=true due=20s times=20s", 0)
	s.must("cancel-job queue=q job=1")
	fire("at-limit=true due=20s times=20s times=30s", 1)
	fire("due=30s times=30s times=40s", 2)
}
