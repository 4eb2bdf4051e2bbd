package holds

import (
	"context"
	"fmt"
	"testing"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// kind is a kind of grant.
type kind struct {
	name string
	task profile.Task
	// method is the call whose response has the grant.
	method string
	// take gets the grant and returns its context.
	take func(r *rig, s *conclave.Session) (context.Context, error)
	// seize takes it away as root.
	seize func(r *rig, s *conclave.Session) error
}

const reason, actor = "it hangs", "ann"

func contextOf[T interface{ Context() context.Context }](grant T, err error) (context.Context, error) {
	if err != nil {
		return nil, err
	}
	return grant.Context(), nil
}

func breakMutex(r *rig, _ *conclave.Session) error {
	_, err := r.Root.BreakMutex(r.ctx, r.name, reason, actor)
	return err
}

var kinds = []kind{
	{"mutex", profile.Lock, "AcquireMutex", func(r *rig, s *conclave.Session) (context.Context, error) {
		return contextOf(s.Mutex(r.name).Lock(r.ctx))
	}, breakMutex},
	{"shared", profile.Lock, "AcquireLocks", func(r *rig, s *conclave.Session) (context.Context, error) {
		return contextOf(s.Mutex(r.name, conclave.Shared()).Lock(r.ctx))
	}, breakMutex},
	{"semaphore", profile.Lock, "AcquireLocks", func(r *rig, s *conclave.Session) (context.Context, error) {
		if _, err := r.session(r.Root, ttl).Semaphore(r.name, 2).Lock(r.ctx); err != nil { // takes slot 0
			return nil, err
		}
		return contextOf(s.Semaphore(r.name, 2).Lock(r.ctx))
	}, breakMutex},
	{"multi-lock", profile.Lock, "AcquireLocks", func(r *rig, s *conclave.Session) (context.Context, error) {
		return contextOf(s.All(s.Mutex(r.name+"/other"), s.Mutex(r.name)).Lock(r.ctx))
	}, breakMutex},
	{"term", profile.Campaign, "Campaign", func(r *rig, s *conclave.Session) (context.Context, error) {
		return contextOf(s.Election(r.name).Campaign(r.ctx, ""))
	}, func(r *rig, _ *conclave.Session) error {
		_, err := r.Root.Election(r.name).HandOver(r.ctx, "", reason, actor)
		return err
	}},
	{"round", profile.EnterBarriers, "EnterBarrier", func(r *rig, s *conclave.Session) (context.Context, error) {
		return contextOf(s.Barrier(r.name, 1).Enter(r.ctx))
	}, func(r *rig, _ *conclave.Session) error {
		_, err := r.Root.Barrier(r.name).Break(r.ctx, reason, actor)
		return err
	}},
	{"partitions", profile.JoinPartitions, "GetGroup", joinGroup, func(r *rig, s *conclave.Session) error {
		return r.Root.Group(r.name).Break(r.ctx, s.ID(), reason, actor)
	}},
	{"claim", profile.Work, "ClaimJobs", func(r *rig, s *conclave.Session) (context.Context, error) {
		return contextOf(claim(r, s))
	}, func(r *rig, _ *conclave.Session) error { return r.Root.Queue(r.name).Cancel(r.ctx, 1, reason) }},
}

func claim(r *rig, s *conclave.Session) (*conclave.Job, error) {
	if _, err := r.Root.Queue(r.name).Enqueue(r.ctx, nil); err != nil {
		return nil, err
	}
	jobs, err := s.Worker(r.name, conclave.WithClaimFor(100*ttl)).TryClaim(r.ctx, 1)
	if err != nil {
		return nil, err
	}
	if len(jobs) == 0 {
		return nil, conclave.ErrLost
	}
	return jobs[0], nil
}

func joinGroup(r *rig, s *conclave.Session) (context.Context, error) {
	working := make(chan context.Context, 1)
	left := async(func() error {
		return s.Partitions(r.name, 2).Do(r.ctx, func(ctx context.Context, _ conclave.Partitions) error {
			working <- ctx
			<-ctx.Done()
			return nil
		})
	})
	select {
	case ctx := <-working:
		return ctx, nil
	case err := <-left:
		return nil, err
	}
}

// eachKind runs a test for every kind of grant, against current nodes and those of the previous release.
func eachKind(t *testing.T, test func(r *rig, k kind)) {
	for _, previous := range []bool{false, true} {
		for _, k := range kinds {
			t.Run(fmt.Sprintf("%s/previous=%t", k.name, previous), func(t *testing.T) { test(newRig(t, previous), k) })
		}
	}
}
