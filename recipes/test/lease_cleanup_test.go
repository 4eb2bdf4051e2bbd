package test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/lease"
)

// hoard makes a session hold mutexes whose names sort before all others.
func (s *tally) hoard(lease, mutexes int) {
	s.Helper()
	for i := range mutexes {
		s.must("acquire-mutex name=a%d/%d lease=%d", lease, i, lease)
	}
}

// largeSession gives session 1 an owned item of every kind, behind more mutexes than two steps
// release. It returns a guard and a command for each of its grants. Session 2 outlives it.
func largeSession(s *tally) (guards, commands []string) {
	s.must("grant-lease id=1 ttl=10s")
	s.must("grant-lease id=2 ttl=1h")
	grant := func(guard, command string) {
		token := s.state.Reader(1).Revision()
		guards, commands = append(guards, fmt.Sprintf(guard, token)), append(commands, fmt.Sprintf(command, token))
	}
	s.must("join-group name=g of=2 weight=1 lease=1")
	s.expire(1000)
	grant(`partition{name:"g" token:%d}`, "yield-partitions name=g lease=1 partitions='token:%d'")
	s.must("acquire-mutex name=m lease=1 lock-delay=5s")
	grant(`mutex{name:"m" token:%d}`, `change-lock hold='name:"m" token:%d'`)
	s.must(`acquire-locks parts='name:"s" units:1' lease=1 ask=1`)
	grant(`mutex{name:"s" token:%d}`, `change-lock hold='name:"s" token:%d' alone=true`)
	s.must("campaign name=e lease=1")
	grant(`election{name:"e" term:%d}`, "proclaim name=e term=%d")
	s.must("enqueue queue=q")
	s.must("claim-jobs queue=q lease=1")
	grant(`claim{queue:"q" job_id:1 receipt:%d}`, "ack-job queue=q job=1 receipt=%d")
	for _, line := range []string{
		"put key=k lease=1",
		"register-instance service=web id=a address=h:1 lease=1",
		"enter-barrier name=inside parties=1 lease=1",
		"enter-barrier name=outside parties=2 lease=1 wait=forever",
		"await-counter name=c lease=1 at-least=1 wait=forever",
		"claim-jobs queue=empty lease=1 wait=forever",
		"acquire-mutex name=other lease=2",
		"acquire-mutex name=other lease=1 wait=forever",
		`acquire-locks parts='name:"other"' lease=1 ask=2 wait=forever`,
		"campaign name=other lease=2",
		"campaign name=other lease=1 wait=forever",
	} {
		s.must("%s", line)
	}
	s.hoard(1, 2100)
	return guards, commands
}

// Promises T4 and R3, guarantees L3, L7 and L8: a large session is gone from the first commit on,
// and its steps release everything.
func TestLargeSessionEndsInSteps(t *testing.T) {
	for _, end := range []string{"revoke-lease id=1", "expire-timers"} {
		t.Run(end, func(t *testing.T) {
			s := newTally(t)
			guards, commands := largeSession(s)
			for _, guard := range guards {
				s.must("txn guards='%s'", guard)
			}
			ticket := s.must("acquire-mutex name=m lease=2 wait=forever").GetAcquireMutex().GetTicket()
			if end == "expire-timers" {
				s.clock = 10_000
			}
			s.must("%s", end)
			if s.state.Reader(1).Current([]byte("k")) != nil {
				t.Error("the key outlives the first commit")
			}
			steps := 1
			for ; steps < 5 && len(s.state.Records(1, keys.LeaseOwns)) > 3; steps++ {
				for i, guard := range guards {
					s.rejects(logv1.Reason_REASON_GUARD_FAILED, "txn guards='%s'", guard)
					if s.try("%s", commands[i]).GetRefusal() == nil {
						t.Errorf("%s succeeds after step %d", commands[i], steps)
					}
				}
				s.rejects(logv1.Reason_REASON_LEASE_NOT_FOUND, "renew-lease id=1")
				s.rejects(logv1.Reason_REASON_LEASE_NOT_FOUND, "revoke-lease id=1")
				s.rejects(logv1.Reason_REASON_LEASE_EXISTS, "grant-lease id=1 ttl=1h")
				if _, refusal := lease.GetLease(s.begin(), &queryv1.GetLease{LeaseId: 1}); refusal == nil {
					t.Errorf("the lease can be read after step %d", steps)
				}
				waits, _ := lease.ListWaits(s.begin(), &queryv1.ListWaits{From: keys.U8(keys.I64(nil, 1), 2)}) // after the mutexes
				for _, wait := range waits.GetWaits() {
					if wait.GetLeaseId() == 1 {
						t.Errorf("%v is listed after step %d", wait, steps)
					}
				}
				s.state.Format = uint32(9 * (steps % 2)) // a new leader states no format at first
				s.must("expire-timers")
			}
			if steps != 3 {
				t.Errorf("the session ends in %d steps, want 3", steps)
			}
			if left := len(s.state.Records(1, keys.LeaseOwns)); left != 3 {
				t.Errorf("%d possessions are left, want the 3 of session 2", left)
			}
			wait, _ := core.GetTicket(s.begin(), &queryv1.GetTicket{Ticket: ticket})
			if delayed := wait.GetToken() == 0; delayed != (end == "expire-timers") {
				t.Errorf("only an expiry starts the lock-delay, but the next waiter has %v", wait)
			}
			s.must("grant-lease id=1 ttl=1h")
		})
	}
}

// Guarantee L3: a request does not wait for the step that would release what it needs.
func TestRequestsOvertakeTheSteps(t *testing.T) {
	s := newTally(t)
	largeSession(s)
	s.must("acquire-mutex name=z lease=1")
	s.must("revoke-lease id=1")
	s.must("acquire-mutex name=m lease=2")
	token := s.state.Reader(1).Revision()
	s.must(`acquire-locks parts='name:"z"' lease=2 ask=1`)
	s.must("campaign name=e lease=2")
	s.must("register-instance service=web id=a address=h:2 lease=2")
	s.expire(0)
	s.must(`txn guards='mutex{name:"m" token:%d}'`, token)
	if left := len(s.state.Records(1, keys.LeaseOwns)); left != 6 {
		t.Errorf("%d possessions are left, want the 6 of session 2", left)
	}
}

// Guarantee L3: up to 1,000 owned items end in one commit, and any number before format 9.
func TestSessionEndsInOneCommit(t *testing.T) {
	for _, test := range []struct{ format, mutexes, want int }{{9, 1000, 0}, {9, 1001, 1}, {8, 1500, 0}} {
		s := newTally(t)
		s.state.Format = uint32(test.format)
		s.sessions(1, 1, "1h")
		s.hoard(1, test.mutexes)
		s.must("revoke-lease id=1")
		if left := len(s.state.Records(1, keys.Mutex)); left != test.want {
			t.Errorf("%+v: %d mutexes are still held", test, left)
		}
	}
}

// However much is due, one ExpireTimers does about one step's work.
func TestExpiryIsBounded(t *testing.T) {
	const most = 30_000 // records; releasing a claim touches about 20
	for name, fill := range map[string]func(s *tally){
		"one large session": func(s *tally) {
			s.sessions(1, 1, "10s")
			for range 2500 {
				s.must("enqueue queue=q")
				s.must("claim-jobs queue=q lease=1")
			}
		},
		"the steps of revoked sessions": func(s *tally) {
			s.sessions(1, 5, "1h")
			for id := 1; id <= 5; id++ {
				s.hoard(id, 1900)
				s.must("revoke-lease id=%d", id)
			}
		},
		"many medium sessions": func(s *tally) {
			s.sessions(1, 50, "10s")
			for id := 1; id <= 50; id++ {
				s.hoard(id, 100)
			}
		},
		"workers that also wait": func(s *tally) {
			s.sessions(1, 600, "10s")
			for id := 1; id <= 600; id++ {
				s.must("enqueue queue=q")
				s.must("claim-jobs queue=q lease=%d", id)
			}
			for id := 1; id <= 600; id++ {
				s.must("claim-jobs queue=q lease=%d wait=forever", 601-id)
			}
		},
		"the holders and waiters of a semaphore": func(s *tally) {
			s.sessions(1, 1000, "10s")
			for id := 1; id <= 1000; id++ {
				s.must(`acquire-locks parts='name:"s" units:1 room:400' lease=%d ask=1 wait=forever`, id)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			testtier.Slow(t)
			s := newTally(t)
			fill(s)
			commands, touched := s.expire(10_000)
			t.Logf("%d commands of up to %d records", commands, touched)
			if touched > most {
				t.Errorf("one command touches %d records", touched)
			}
			s.expire(120_000) // the outcomes of the waits
			for _, table := range []keys.Table{keys.LeaseOwns, keys.Mutex, keys.MutexWaiter, keys.QueueWaiter, keys.Meta} {
				if left := len(s.state.Records(1, table)); left > 0 {
					t.Errorf("table %x has %d records left", table, left)
				}
			}
		})
	}
}

// Guarantees L5 and M4: the waits of expired sessions end when a line is served, and the live
// waiter behind them is granted.
func TestServingDropsExpiredWaiters(t *testing.T) {
	s := newTally(t)
	s.sessions(1, 20, "1s")
	s.sessions(21, 22, "1h")
	token := s.must("acquire-mutex name=m lease=22").GetAcquireMutex().GetToken()
	for id := 1; id <= 21; id++ {
		s.must("acquire-mutex name=m lease=%d wait=forever", id)
		s.must("claim-jobs queue=q lease=%d wait=forever", id)
	}
	s.clock = 1000
	s.must("release-mutex name=m token=%d", token)
	s.must("enqueue queue=q")
	if owned := len(s.state.Records(1, keys.LeaseOwns)); owned != 2 {
		t.Errorf("sessions own %d things, want the mutex and the job of the last one", owned)
	}
	s.expire(0)
	s.must("revoke-lease id=21")
	s.must("delete-queue queue=q")
	if left := len(s.state.Records(1, keys.Mutex)) + len(s.state.Records(1, keys.Queue)); left > 0 {
		t.Errorf("%d records still count waiters", left)
	}
}

// Promise R2: a rejected request undoes an early release, so it must not report a token of that release.
func TestRejectionsReportNoUncommittedToken(t *testing.T) {
	s := newTally(t)
	largeSession(s)
	s.must("grant-lease id=3 ttl=1h")
	s.must("acquire-mutex name=m lease=2 wait=forever")
	s.must("campaign name=e lease=2 wait=forever")
	s.must("revoke-lease id=1")
	for _, line := range []string{
		"acquire-mutex name=m lease=2", "acquire-mutex name=m lease=3", `acquire-locks parts='name:"m"' lease=3 ask=1`,
		"campaign name=e lease=2", "campaign name=e lease=3",
	} {
		if got := s.try("%s", line); got.GetRefusal() == nil || got.GetRefusal().GetToken() > got.GetRevision() {
			t.Errorf("%s: %v", line, got)
		}
	}
}

// Guarantee L3: the tokens of a session are rejected for the same reasons during its steps as after them.
func TestRejectionsDoNotDependOnTheSteps(t *testing.T) {
	s := newTally(t)
	_, commands := largeSession(s)
	token := s.must("acquire-mutex name=z lease=1").GetAcquireMutex().GetToken()
	term := s.must("campaign name=z lease=1").GetCampaign().GetTerm()
	commands = append(commands,
		fmt.Sprint("release-mutex name=z token=", token), fmt.Sprintf(`release-locks holds='name:"z" token:%d'`, token),
		fmt.Sprint("resign name=z term=", term), "deregister-instance service=web id=a lease=1")
	s.must("revoke-lease id=1")
	var during []logv1.Reason
	for _, line := range commands {
		during = append(during, s.try("%s", line).GetRefusal().GetReason())
	}
	s.expire(0)
	for i, line := range commands {
		s.rejects(during[i], "%s", line)
	}
}

// The order decides what each step of a large session's end releases, so it is part of command format 9.
func TestCleanupOrderDoesNotChange(t *testing.T) {
	released := []core.OwnedKind{1, 2, 30, 7, 4, 9, 8, 5, 28, 29, 6, 3, 13, 10, 11, 12}
	got := slices.DeleteFunc(slices.Clone(recipes.Catalog.CleanupOrder), func(kind core.OwnedKind) bool { return !slices.Contains(released, kind) })
	if !slices.Equal(got, released) {
		t.Errorf("the order is %v, want %v", got, released)
	}
}
