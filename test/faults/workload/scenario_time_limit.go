package workload

import (
	"context"
	"errors"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/script"
)

// limited is a hold or a term.
type limited interface {
	Context() context.Context
	Extend(context.Context) error
	Guard() conclave.Guard
}

// limitable is a mutex or an election. take returns a grant, and the function that releases it.
type limitable struct {
	take    func(ctx context.Context, s *conclave.Session, limit time.Duration) (limited, func(context.Context) error, error)
	waiting func() int64
}

func (t *trial) limitableMutex(opts ...conclave.MutexOption) limitable {
	return limitable{
		take: func(ctx context.Context, s *conclave.Session, limit time.Duration) (limited, func(context.Context) error, error) {
			hold, err := s.Mutex("m", append([]conclave.MutexOption{conclave.WithTimeLimit(limit)}, opts...)...).Lock(ctx)
			return hold, hold.Unlock, err
		},
		waiting: func() int64 { return must(t.sdk.GetMutex(t.ctx, "m")).Waiting },
	}
}

func (t *trial) limitableElection() limitable {
	return limitable{
		take: func(ctx context.Context, s *conclave.Session, limit time.Duration) (limited, func(context.Context) error, error) {
			term, err := s.Election("e").Campaign(ctx, "", conclave.WithTimeLimit(limit))
			return term, func(ctx context.Context) error { return term.Resign(ctx) }, err
		},
		waiting: func() int64 { return must(t.sdk.Election("e").Info(t.ctx)).Waiting },
	}
}

// await makes a session wait for the resource in the background.
func (c limitable) await(t *trial, s *conclave.Session) func() (limited, error) {
	granted := async(t, func(ctx context.Context) (limited, error) {
		grant, _, err := c.take(ctx, s, 0)
		return grant, err
	})
	t.until(func() bool { return c.waiting() == 1 })
	return granted
}

// timeLimitRules lets a holder wait for longer than its time limit, extend its grant a few times, and hang.
func timeLimitRules(t *trial) {
	c, limit := t.limitableMutex(), t.between(2*time.Second, 4*time.Second)
	if t.chance(2) {
		c = t.limitableElection()
	}
	holder, other := t.session("holder"), t.session("other")
	_, releaseFirst, err := c.take(t.ctx, other, 0)
	t.OK(err)
	var release func(context.Context) error
	granted := async(t, func(ctx context.Context) (grant limited, err error) {
		grant, release, err = c.take(ctx, holder, limit)
		return grant, err
	})
	t.until(func() bool { return c.waiting() == 1 })
	t.sleep(limit)
	restarted := time.Now() // the limit counts from this time or a later one
	t.OK(releaseFirst(t.ctx))
	notEarly := func() {
		t.Require("R13", time.Since(restarted) >= limit*98/100, "a limit of %v has passed after %v", limit, time.Since(restarted))
	}
	grant, err := granted()
	if errors.Is(err, conclave.ErrTimeLimit) { // a fault has delayed the response
		notEarly()
		return
	}
	t.OK(err)
	for range 1 + t.rand.IntN(3) {
		t.sleep(limit / 2)
		if sent := time.Now(); grant.Extend(t.ctx) == nil {
			restarted = sent
		}
	}
	var cause error
	t.Accepted("R13", "waiting for the time limit", script.Run(func() { cause = t.cause(grant.Context()) }))
	t.checkSession(holder)
	t.Rejected("R13", "the cause of the loss", cause, conclave.ErrTimeLimit)
	notEarly()
	t.Rejected("R13", "a guard after the time limit", t.tryGuard(grant.Guard()), conclave.ErrGuardFailed)

	// The successor has to wait, unless a fault has lasted for the holder's TTL.
	next := async(t, func(ctx context.Context) (limited, error) {
		grant, _, err := c.take(ctx, other, 0)
		return grant, err
	})
	t.eventually("R13", "the successor to wait for the release", func() bool { return c.waiting() == 1 || time.Since(restarted) > holder.TTL() })
	_ = release(t.ctx) // it returns the loss
	t.Accepted("R13", "the successor", errOf(next()))
}

// abandonRules abandons a session that has a hold with a lock-delay, a term and a key.
func abandonRules(t *trial) {
	lost, other := t.session("lost"), t.session("other")
	mutex, election := t.limitableMutex(conclave.WithLockDelay(time.Minute)), t.limitableElection()
	var guards []conclave.Guard
	for _, c := range []limitable{mutex, election} {
		grant, _, err := c.take(t.ctx, lost, 0)
		t.OK(err)
		guards = append(guards, grant.Guard())
	}
	must(t.sdk.Put(t.ctx, "k", "v", conclave.WithLease(lost.ID())))
	elected, began := election.await(t, other), time.Now()
	must(t.post(t.rawClient(), t.rand.IntN(len(t.load.cfg.Endpoints)), "LeaseService/AbandonLease",
		&conclavev1.AbandonLeaseRequest{Namespace: t.name, LeaseId: int64(lost.ID())}))
	for _, guard := range guards {
		t.Rejected("R14", "a guard of an abandoned session", t.tryGuard(guard), conclave.ErrGuardFailed)
	}
	t.Accepted("R14", "the next leader", errOf(elected()))
	delayed := must(t.sdk.GetMutex(t.ctx, "m")).DelayedFor > 0
	t.Require("R14", delayed || time.Since(began) > 58*time.Second, "the mutex of an abandoned session has no lock-delay")
	t.Accepted("R14", "reading its key", errOf(t.sdk.Get(t.ctx, "k")))
}
