package holds

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

func TestClosingAClientGrantsNothing(t *testing.T) {
	t.Run("alone", func(t *testing.T) { // not beside tests that depend on timely renewals
		const rounds, waiters = 8, 300
		r := newRig(t, false)
		for range rounds {
			r.name += "x"
			_, err := r.session(r.Root, time.Hour).Mutex(r.name).Lock(r.ctx)
			testkit.Must(r.t, err)
			c := r.client(profile.Lock)
			ctx, cancel := context.WithCancel(r.ctx)
			var results []<-chan error
			for i := range waiters {
				results = append(results, async(func() error {
					s, err := c.NewSession(ctx, conclave.WithTTL(time.Hour))
					if err == nil {
						_, err = []*conclave.Mutex{s.Mutex(r.name), s.Semaphore(r.name, 2)}[i%2].Lock(ctx)
					}
					return err
				}))
			}
			r.waiting(waiters)
			cancel()
			testkit.Must(r.t, c.Close())
			for _, result := range results {
				if await(r, "Lock", result) == nil {
					t.Fatal("Lock succeeded while another session holds the mutex")
				}
			}
		}
	})
}

func TestEmptyResponseGrantsNothing(t *testing.T) {
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			r := newRig(t, false)
			s := r.session(r.streamless(k.task, func(method string, pass send) (*http.Response, error) {
				if method != k.method {
					return pass()
				}
				return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/proto"}}, Body: http.NoBody}, nil
			}), time.Hour)
			if _, err := k.take(r, s); err == nil || r.ctx.Err() != nil {
				t.Errorf("the call returned %v", err)
			}
		})
	}
}

// Promise T5
func TestBlockedLoggerDoesNotDelayALoss(t *testing.T) {
	r := newRig(t, false)
	unread, blocked := io.Pipe()
	defer unread.Close()
	var cut atomic.Bool
	s := r.session(r.streamless(profile.Lock, func(_ string, pass send) (*http.Response, error) {
		if cut.Load() {
			return nil, io.ErrUnexpectedEOF
		}
		return pass()
	}, conclave.WithLogger(slog.New(slog.NewTextHandler(blocked, nil)))), ttl)
	hold, err := s.Mutex(r.name).Lock(r.ctx)
	testkit.Must(r.t, err)
	cut.Store(true)
	_, err = r.session(r.Root, time.Hour).Mutex(r.name).Lock(r.ctx)
	testkit.Must(r.t, err)
	select {
	case <-hold.Context().Done():
	default:
		t.Error("the next holder has the mutex, and the first one's context is not done")
	}
}

func TestUncontendedLockIsOneRequest(t *testing.T) {
	r := newRig(t, false)
	var requests atomic.Int32
	s := r.session(r.streamless(profile.Lock, func(method string, pass send) (*http.Response, error) {
		res, err := pass()
		if method != "Login" && (err != nil || res.StatusCode != http.StatusUnauthorized) {
			requests.Add(1)
		}
		return res, err
	}), time.Hour)
	await(r, "the token's expiry", time.After(profile.TokenTTL))
	requests.Store(0)
	for range 10 {
		testkit.Must(r.t, s.Mutex(r.name).Do(r.ctx, func(context.Context, *conclave.Hold) error { return nil }))
	}
	if n := requests.Load(); n != 20 {
		t.Errorf("10 locks and unlocks took %d requests", n)
	}
}

// A renewal sees the effect of the holder's own request before the holder has the response.
func TestOwnRequestIsNotALoss(t *testing.T) {
	for method, request := range map[string]func(r *rig, s *conclave.Session) error{
		"ChangeLock": func(r *rig, s *conclave.Session) error {
			return s.Mutex(r.name, conclave.Upgradable()).Do(r.ctx, func(ctx context.Context, h *conclave.Hold) error { return h.Upgrade(ctx) })
		},
		"LeaveBarrier": func(r *rig, s *conclave.Session) error {
			round, err := s.Barrier(r.name, 1).Enter(r.ctx)
			if err != nil {
				return err
			}
			return errors.Join(round.Leave(round.Context()), notReleased(round.Context()))
		},
		"AckJob": func(r *rig, s *conclave.Session) error {
			job, err := claim(r, s)
			if err != nil {
				return err
			}
			return errors.Join(job.Ack(job.Context()), notReleased(job.Context()))
		},
	} {
		t.Run(method, func(t *testing.T) {
			r := newRig(t, false)
			task := map[string]profile.Task{"ChangeLock": profile.Lock, "LeaveBarrier": profile.EnterBarriers, "AckJob": profile.Work}[method]
			response := r.stall(method)
			var renewals atomic.Int32
			s := r.session(r.streamless(task, func(method string, pass send) (*http.Response, error) {
				if method == "RenewLease" && response.used.Load() && renewals.Add(1) == 2 {
					response.outcome <- nil // the first one has been evaluated
				}
				return response.intercept(method, pass)
			}), ttl)
			testkit.Must(r.t, request(r, s))
		})
	}
}

func notReleased(ctx context.Context) error {
	if cause := context.Cause(ctx); !errors.Is(cause, conclave.ErrReleased) {
		return errors.Join(errors.New("the grant did not end as released"), cause)
	}
	return nil
}

// Two goroutines share a session. Undoing the canceled Lock of one must not release what the other
// was granted.
func TestCanceledLockKeepsTheSessionsHold(t *testing.T) {
	r := newRig(t, false)
	other := r.session(r.Root, time.Hour).Mutex(r.name)
	first, err := other.Lock(r.ctx)
	testkit.Must(r.t, err)
	second, cancel := context.WithCancel(r.ctx)
	defer cancel()
	var lose atomic.Bool
	sent := make(chan struct{})
	m := r.session(r.streamless(profile.Lock, func(method string, pass send) (*http.Response, error) {
		if method == "AcquireMutex" && lose.Swap(false) {
			close(sent)
			<-second.Done()
			return nil, io.ErrUnexpectedEOF
		}
		return pass()
	}), time.Hour).Mutex(r.name)
	lock := func(ctx context.Context) <-chan error {
		return async(func() error {
			_, err := m.Lock(ctx)
			return err
		})
	}
	waiter := lock(r.ctx)
	r.waiting(1)
	lose.Store(true)
	canceled := lock(second)
	await(r, "the second request", sent)
	testkit.Must(r.t, first.Unlock(r.ctx))
	testkit.Must(r.t, await(r, "the grant", waiter))
	cancel()
	if err := await(r, "the canceled Lock", canceled); !errors.Is(err, context.Canceled) {
		t.Errorf("the canceled Lock returned %v", err)
	}
	if _, err := other.TryLock(r.ctx); !errors.Is(err, conclave.ErrHeld) {
		t.Errorf("another session's TryLock returned %v", err)
	}
}
