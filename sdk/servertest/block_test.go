package servertest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

func isHeld(t *testing.T, c *conclave.Client, name string) bool {
	t.Helper()
	info, err := c.GetMutex(t.Context(), name)
	testkit.Must(t, err)
	return info.Hold != nil
}

// Promise R10.
func TestCloseWithRunningCode(t *testing.T) {
	c := alone(t)
	s := open(t, c, conclave.WithTTL(time.Minute))
	_, err := s.Mutex("explicit").Lock(t.Context())
	testkit.Must(t, err)
	err = s.Mutex("block", conclave.WithLockDelay(time.Minute)).Do(t.Context(), func(ctx context.Context, _ *conclave.Hold) error {
		testkit.Must(t, s.Close(ctx))
		if ctx.Err() == nil || !isHeld(t, c, "block") || isHeld(t, c, "explicit") {
			t.Errorf("after Close, the context has %v; held: block %t, explicit %t", ctx.Err(), isHeld(t, c, "block"), isHeld(t, c, "explicit"))
		}
		return nil
	})
	testkit.Must(t, err)
	_, err = open(t, c).Mutex("block").TryLock(t.Context()) // the function's end has revoked the session
	testkit.Must(t, err)
}

func TestCloseKeepsTheJobOfALoopBody(t *testing.T) {
	c := alone(t)
	s, id := open(t, c), fillQueue(t, c, "q", 1)[0]
	for _, err := range s.Worker("q").Jobs(t.Context()) {
		testkit.Must(t, err)
		testkit.Must(t, s.Close(t.Context()))
		wantJob(t, c.Queue("q"), id, conclave.JobClaimed, 1)
		break
	}
	if _, err := c.GetLease(t.Context(), s.ID()); !errors.Is(err, conclave.ErrLeaseNotFound) {
		t.Errorf("after the loop, the lease has %v", err)
	}
}

func TestCodeOutlastsAClose(t *testing.T) {
	testtier.Slow(t)
	for name, block := range map[string]func(s, rival *conclave.Session, closeIt func()) error{
		"mutex": func(s, rival *conclave.Session, closeIt func()) error {
			return s.Mutex("m").Do(t.Context(), func(context.Context, *conclave.Hold) error {
				closeIt()
				_, err := rival.Mutex("m").Lock(t.Context())
				return err
			})
		},
		"partitions": func(s, rival *conclave.Session, closeIt func()) error {
			return s.Partitions("g", 1).Do(t.Context(), func(context.Context, conclave.Partitions) error {
				closeIt()
				return rival.Partitions("g", 1).Do(t.Context(), func(context.Context, conclave.Partitions) error { return nil })
			})
		},
	} {
		for _, whole := range []bool{false, true} {
			c := alone(t)
			own := dial(t, conclave.WithNamespace(c.Namespace()))
			s := open(t, own, conclave.WithTTL(2*time.Second))
			err := block(s, open(t, c), func() {
				if whole {
					testkit.Must(t, holderOf(own).Close())
				} else {
					testkit.Must(t, s.Close(t.Context()))
				}
			})
			if !errors.Is(err, conclave.ErrLostAfterBlock) || !errors.Is(err, conclave.ErrLost) || errors.Is(err, conclave.ErrClosed) != whole {
				t.Errorf("%s, closing the client %t: got %v", name, whole, err)
			}
		}
	}
}

// An inner call that has not started does not make the outer one safe to retry.
func TestErrorsOfNestedBlocks(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	_, err := open(t, c).Mutex("busy").Lock(t.Context())
	testkit.Must(t, err)
	for _, wrap := range []func(error) error{func(err error) error { return err }, func(err error) error { return fmt.Errorf("billing: %w", err) }} {
		var inner error
		outer := s.Mutex("outer").Do(t.Context(), func(ctx context.Context, _ *conclave.Hold) error {
			inner = s.Mutex("busy", conclave.WithWait(time.Millisecond)).Do(ctx, func(context.Context, *conclave.Hold) error { return nil })
			return wrap(inner)
		})
		_, typed := errors.AsType[*conclave.Error](outer)
		if !errors.Is(inner, conclave.ErrNotStarted) || errors.Is(outer, conclave.ErrNotStarted) || !errors.Is(outer, conclave.ErrWaitTimeout) || !typed {
			t.Errorf("inner: %v; outer: %#v", inner, outer)
		}
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Mutex("m").Do(canceled, nil); !errors.Is(err, conclave.ErrNotStarted) || !errors.Is(err, context.Canceled) {
		t.Errorf("with a canceled context: %v", err)
	}
	own := errors.New("declined")
	if err := s.Mutex("m").Do(t.Context(), func(context.Context, *conclave.Hold) error { return own }); err != own {
		t.Errorf("the function's error became %#v", err)
	}
}

func TestInnerLossDoesNotCompleteTheOuterBlock(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	err := s.Mutex("outer").Do(t.Context(), func(ctx context.Context, _ *conclave.Hold) error {
		return s.Mutex("inner").Do(ctx, func(context.Context, *conclave.Hold) error {
			_, err := c.BreakMutex(t.Context(), "inner", "deploy", "ada")
			return err
		})
	})
	if !errors.Is(err, conclave.ErrLost) || errors.Is(err, conclave.ErrLostAfterBlock) || errors.Is(err, conclave.ErrNotStarted) {
		t.Errorf("got %v", err)
	}
}

func TestConditionalAckOfManyJobs(t *testing.T) {
	c := alone(t)
	fillQueue(t, c, "q", 20)
	jobs, err := open(t, c).Worker("q").Claim(t.Context(), 20)
	testkit.Must(t, err)
	txn := holderOf(c).Txn()
	for _, job := range jobs {
		txn.Else(job.OpAck())
	}
	_, err = txn.Commit(t.Context())
	testkit.Must(t, err)
}

func TestOneOfSeveralLocksIsLost(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	err := s.All(s.Mutex("a"), s.Mutex("b")).Do(t.Context(), func(context.Context, conclave.Holds) error {
		_, err := c.BreakMutex(t.Context(), "b", "deploy", "ada")
		return err
	})
	if !errors.Is(err, conclave.ErrLostAfterBlock) || isHeld(t, c, "a") || s.Context().Err() != nil {
		t.Errorf("got %v; a is held: %t; the session has %v", err, isHeld(t, c, "a"), s.Context().Err())
	}
}

func TestRejectedSuccessorStillResigns(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	for _, to := range []string{"nobody", strings.Repeat("x", 10_000), "\xff"} {
		term, err := s.Election("e").Campaign(t.Context(), "")
		testkit.Must(t, err)
		if err := term.Resign(t.Context(), conclave.ResignTo(to)); err == nil {
			t.Errorf("%.10q is a candidate", to)
		}
		if _, err := c.Election("e").Leader(t.Context()); !errors.Is(err, conclave.ErrNoLeader) || s.Context().Err() != nil {
			t.Fatalf("after resigning to %.10q: %v; the session has %v", to, err, s.Context().Err())
		}
	}
}

// A former holder writes nothing in the branch that lacks its release, and gets the error of the other branch.
func TestBothBranchesAreFenced(t *testing.T) {
	c := reading(alone(t)) // for the compare
	s, id := open(t, c), fillQueue(t, c, "q", 1)[0]
	hold, err := s.Mutex("m").Lock(t.Context())
	testkit.Must(t, err)
	term, err := s.Election("e").Campaign(t.Context(), "")
	testkit.Must(t, err)
	jobs, err := s.Worker("q").Claim(t.Context(), 1)
	testkit.Must(t, err)
	for name, end := range map[string]struct {
		op    conclave.Op
		admin func() error
	}{
		"hold": {hold.OpUnlock(), func() error { return c.ReleaseMutex(t.Context(), "m", hold.Token()) }},
		"term": {term.OpResign(), func() error { return c.Election("e").Resign(t.Context(), term.Number()) }},
		"job":  {conclave.OpTxn(c.Txn().Then(jobs[0].OpAck())), func() error { return c.Queue("q").Cancel(t.Context(), id, "obsolete") }},
	} {
		testkit.Must(t, end.admin())
		_, err := holderOf(c).Txn().If(conclave.Version("k").Equal(7)).Then(end.op).Commit(t.Context())
		if !errors.Is(err, conclave.ErrLost) && !errors.Is(err, conclave.ErrNoLeader) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// A handler that has acked its job is not signaled by a loss, so it keeps its slot.
func TestHandlerContinuesAfterItsAck(t *testing.T) {
	c := alone(t)
	ids := fillQueue(t, c, "q", 2)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	second := make(chan struct{})
	testkit.Must(t, open(t, c).Worker("q").Work(ctx, 1, func(ctx context.Context, job *conclave.Job) error {
		if job.ID == ids[1] {
			close(second)
			cancel()
			return nil
		}
		err := job.Ack(ctx)
		select {
		case <-second:
			t.Error("two handlers share one slot")
		case <-time.After(2500 * time.Millisecond):
		}
		return err
	}))
}

func TestRunCampaignsAgain(t *testing.T) {
	c := alone(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	terms, done := 0, errors.New("done")
	err := holderOf(c).Election("e").Run(ctx, "v", func(ctx context.Context, _ *conclave.Term) error {
		leader, err := c.Election("e").Leader(t.Context())
		testkit.Must(t, err)
		if leader.Card.Identity != "scheduler-1" || leader.Priority != 3 {
			t.Errorf("the leader is %+v", leader)
		}
		switch terms++; terms {
		case 1:
			_, err = c.Election("e").HandOver(t.Context(), "", "maintenance", "ada")
		case 2:
			_, err = c.RevokeLease(t.Context(), leader.Lease, "retired")
		default:
			return done
		}
		testkit.Must(t, err)
		<-ctx.Done()
		return ctx.Err()
	}, conclave.WithIdentity("scheduler-1"), conclave.WithPriority(3))
	if _, gone := c.Election("e").Leader(ctx); err != done || !errors.Is(gone, conclave.ErrNoLeader) {
		t.Errorf("Run returned %v after %d terms; the election has %v", err, terms, gone)
	}
	testkit.Must(t, holderOf(c).Election("e").Run(ctx, "v", func(ctx context.Context, _ *conclave.Term) error {
		cancel()
		return ctx.Err()
	}))
	if err := holderOf(c).Election("").Run(t.Context(), "v", nil); !errors.Is(err, conclave.ErrInvalid) {
		t.Errorf("without a name: %v", err)
	}
}

// errorLines receives the errors of a log.
type errorLines chan string

func (l errorLines) Write(b []byte) (int, error) {
	if strings.Contains(string(b), "level=ERROR") {
		l <- string(b)
	}
	return len(b), nil
}

// The member's code ignores a rebalance, which is no loss, and then its removal, which is one.
func TestRemovalAfterARebalanceIsReported(t *testing.T) {
	c, logged := alone(t), make(errorLines, 10)
	s := open(t, dial(t, conclave.WithNamespace(c.Namespace()), conclave.WithLogger(slog.New(slog.NewTextHandler(logged, nil)))))
	other, stop := context.WithCancel(t.Context())
	defer stop()
	joined, rival := make(chan error), open(t, c)
	err := s.Partitions("g", 2).Do(t.Context(), func(ctx context.Context, _ conclave.Partitions) error {
		go func() {
			joined <- rival.Partitions("g", 2).Do(other, func(ctx context.Context, _ conclave.Partitions) error { <-ctx.Done(); return nil })
		}()
		<-ctx.Done()
		select {
		case line := <-logged:
			t.Errorf("a rebalance is reported: %s", line)
		case <-time.After(time.Second):
		}
		testkit.Must(t, c.Group("g").Break(t.Context(), s.ID(), "stuck", "ada"))
		select {
		case <-logged:
		case <-time.After(20 * time.Second):
			t.Error("the removal is not reported")
		}
		return nil
	})
	if stop(); !errors.Is(err, conclave.ErrLost) {
		t.Errorf("got %v", err)
	}
	<-joined
}

// Promise R11: a hold from Lock counts as running code until it is released.
func TestExitOnLossWithoutAFunction(t *testing.T) {
	testtier.Timed(t)
	simtest.Real(t)
	if after := os.Getenv("AFTER_THE_LOSS"); after != "" {
		loseAHold(t, after)
		return
	}
	for after, want := range map[string]int{"nothing": 4, "unlock": 0, "close": 0} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestExitOnLossWithoutAFunction$")
		cmd.Env = append(os.Environ(), "AFTER_THE_LOSS="+after, "TMPDIR="+t.TempDir(), "CONCLAVE_TEST_PROFILE=")
		out, _ := cmd.CombinedOutput() // the exit code is checked
		if got := cmd.ProcessState.ExitCode(); got != want || want == 4 && !strings.Contains(string(out), `mutex "m"`) {
			t.Errorf("%s: exit code %d, want %d:\n%s", after, got, want, out)
		}
	}
}

func loseAHold(t *testing.T, after string) {
	c := dial(t, conclave.WithExitOnLoss())
	s := open(t, c)
	hold, err := s.Mutex("m", conclave.WithLockDelay(time.Second)).Lock(t.Context())
	testkit.Must(t, err)
	_, err = c.BreakMutex(t.Context(), "m", "deploy", "ada")
	testkit.Must(t, err)
	switch <-hold.Context().Done(); after {
	case "unlock":
		if err := hold.Unlock(t.Context()); !errors.Is(err, conclave.ErrLost) {
			t.Errorf("got %v", err)
		}
	case "close":
		testkit.Must(t, s.Close(t.Context()))
	}
	_, err = open(t, c).Mutex("m").Lock(t.Context()) // the lock-delay exceeds the time to stop
	testkit.Must(t, err)
}

// unanswered lets a downgrade take effect, and never delivers its response.
type unanswered struct{ http.RoundTripper }

func (u unanswered) RoundTrip(req *http.Request) (*http.Response, error) {
	res, err := u.RoundTripper.RoundTrip(req)
	if err != nil || !strings.HasSuffix(req.URL.Path, "/ChangeLock") {
		return res, err
	}
	<-req.Context().Done()
	return nil, errors.Join(req.Context().Err(), res.Body.Close())
}

// Promise R10: writers stay out until the function has returned.
func TestUnknownDowngradeInABlock(t *testing.T) {
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	c := alone(t)
	own, err := conclave.Dial(t.Context(), endpoints, conclave.WithNamespace(c.Namespace()), conclave.WithoutPipeline(),
		conclave.WithHTTPClient(&http.Client{Transport: unanswered{transport}}))
	testkit.Must(t, err)
	defer own.Close()
	s, rival := open(t, own), open(t, c)
	err = s.Mutex("m").Do(t.Context(), func(ctx context.Context, hold *conclave.Hold) error {
		brief, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
		defer cancel()
		if err := hold.Downgrade(brief); !errors.Is(err, conclave.ErrOutcomeUnknown) || ctx.Err() == nil {
			t.Errorf("Downgrade returned %v, and the context has %v", err, ctx.Err())
		}
		if _, err := rival.Mutex("m", conclave.WithWait(time.Second)).Lock(t.Context()); !errors.Is(err, conclave.ErrWaitTimeout) {
			t.Errorf("a writer got %v", err)
		}
		return nil
	})
	if !errors.Is(err, conclave.ErrLostAfterBlock) {
		t.Errorf("got %v", err)
	}
	_, err = rival.Mutex("m", conclave.WithWait(20*time.Second)).Lock(t.Context())
	testkit.Must(t, err)
}
