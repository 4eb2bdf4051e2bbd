package conformance

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// resource is the name of a block's lock, election, queue or group. No log message contains it by chance.
const resource = "ledger-7"

// grantKind is what the matrix needs to know about one kind of grant.
type grantKind struct {
	name string
	// releases are the methods that give it up.
	releases []string
	prepare  func(r *rig, ending string)
	// succeed returns when the grant has passed on. It runs beside the case.
	succeed func(ctx context.Context, r *rig, s *conclave.Session) successor
	// awaited reports whether the successor waits.
	awaited func(r *rig) bool
	// interrupt ends it as an administrator.
	interrupt func(r *rig)
}

// successor is the next holder.
type successor struct {
	err error
	// release ends a term.
	release func(context.Context) error
	// attempt is that of a job, or done.
	attempt int
}

// done is the attempt of a job that was acked.
const done = -1

var grantKinds = []*grantKind{lockGrant, termGrant, jobGrant, partitionsGrant, locksGrant, barrierGrant}

var lockGrant = &grantKind{
	name: "lock", releases: []string{"ReleaseMutex", "ReleaseLocks"},
	prepare: func(*rig, string) {},
	succeed: func(ctx context.Context, _ *rig, s *conclave.Session) successor {
		_, err := s.Mutex(resource).Lock(ctx)
		return successor{err: err}
	},
	awaited:   func(r *rig) bool { return r.mutex(resource).Waiting == 1 },
	interrupt: func(r *rig) { r.breakHold(resource) },
}

// The block has a second lock, and the successor wants only the first.
var locksGrant = &grantKind{
	name: "locks", releases: lockGrant.releases,
	prepare: lockGrant.prepare, succeed: lockGrant.succeed, awaited: lockGrant.awaited, interrupt: lockGrant.interrupt,
}

// The proxy gives the driver's barrier a second party. That is the successor, which waits until the first has left.
var barrierGrant = &grantKind{
	name: "barrier", releases: []string{"LeaveBarrier"},
	prepare: func(r *rig, _ string) {
		r.Handle("EnterBarrier", func(c *proxy.Call) {
			req := proto.CloneOf(c.Request.(*conclavev1.EnterBarrierRequest))
			req.Parties = 2
			c.Rewrite(req)
			c.Pass()
		})
		partner := r.rival().Barrier(resource, 2, conclave.BreakOnLoss)
		r.round = sync.OnceValues(func() (*conclave.Round, error) { return partner.Enter(r.ctx) })
		go r.round()
	},
	succeed: func(ctx context.Context, r *rig, _ *conclave.Session) successor {
		if len(r.Calls("EnterBarrier")) == 0 { // the code was rejected before
			return successor{}
		}
		round, err := r.round()
		if err == nil {
			err = round.Leave(ctx)
		}
		if errors.Is(err, conclave.ErrLost) || errors.Is(err, conclave.ErrWaitCanceled) {
			return successor{}
		}
		return successor{err: err}
	},
	awaited: func(r *rig) bool {
		info, err := r.root.Barrier(resource).Info(r.brief())
		r.must(err)
		return len(info.Rounds) == 1 && info.Rounds[0].Leaving == 1
	},
	interrupt: func(r *rig) {
		_, err := r.root.Barrier(resource).Break(r.brief(), "deploy 42", "ada")
		r.must(err)
	},
}

var termGrant = &grantKind{
	name: "term", releases: []string{"Resign"},
	prepare: func(*rig, string) {},
	succeed: func(ctx context.Context, _ *rig, s *conclave.Session) successor {
		term, err := s.Election(resource).Campaign(ctx, "rival")
		return successor{err: err, release: func(ctx context.Context) error { return term.Resign(ctx) }}
	},
	awaited: func(r *rig) bool {
		info, err := r.root.Election(resource).Info(r.brief())
		r.must(err)
		return len(info.Candidates) == 1
	},
	interrupt: func(r *rig) {
		_, err := r.root.Election(resource).HandOver(r.brief(), "", "deploy 42", "ada")
		r.must(err)
	},
}

var jobGrant = &grantKind{
	name: "job", releases: []string{"AckJob", "NackJob", "BuryJob", "Txn"},
	prepare: func(r *rig, ending string) {
		opts := []conclave.EnqueueOption{conclave.WithBackoff(time.Millisecond, time.Millisecond), conclave.WithRetain(time.Hour)}
		if ending == "limit" {
			opts = append(opts, conclave.WithJobTimeout(3*time.Second))
		}
		var err error
		r.job, err = r.root.Queue(resource).Enqueue(r.brief(), []byte("job"), opts...)
		r.must(err)
	},
	// A job passes on when it is claimed again, or done. One long wait keeps the position in the wait queue.
	succeed: func(ctx context.Context, r *rig, s *conclave.Session) successor {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		claimed := make(chan successor, 1)
		go func() {
			jobs, err := s.Worker(resource, conclave.WithClaimFor(longTTL)).Claim(ctx, 1)
			if err != nil {
				claimed <- successor{err: err}
				return
			}
			claimed <- successor{attempt: jobs[0].Attempt}
		}()
		for {
			select {
			case next := <-claimed:
				return next
			case <-time.After(50 * time.Millisecond):
			}
			if job, err := r.root.Queue(resource).Get(ctx, r.job); err != nil || job.State == conclave.JobDone {
				return successor{err: err, attempt: done}
			}
		}
	},
	awaited: func(r *rig) bool {
		stats, err := r.root.Queue(resource).Stats(r.brief())
		r.must(err)
		return stats.WaitingWorkers == 1
	},
	interrupt: func(r *rig) {
		_, _, err := r.root.Queue(resource).KickClaimedJobs(r.brief(), []conclave.JobID{r.job})
		r.must(err)
	},
}

// The group has one partition, which stays with the driver because the proxy doubles its weight.
var partitionsGrant = &grantKind{
	name: "partitions", releases: []string{"LeaveGroup", "YieldPartitions"},
	prepare: func(r *rig, _ string) { r.weigh(2) },
	succeed: func(ctx context.Context, _ *rig, s *conclave.Session) successor {
		mine := errors.New("the partition has passed on")
		if err := s.Partitions(resource, 1).Do(ctx, func(context.Context, conclave.Partitions) error { return mine }); err != mine {
			return successor{err: err}
		}
		return successor{}
	},
	awaited: func(r *rig) bool { return len(r.members()) == 2 },
	interrupt: func(r *rig) {
		for _, member := range r.members() {
			if len(member.Partitions) > 0 {
				r.must(r.root.Group(resource).Break(r.brief(), member.Lease, "deploy 42", "ada"))
			}
		}
	},
}

func (r *rig) members() []conclave.GroupMember {
	info, err := r.root.Group(resource).Info(r.brief())
	r.must(err)
	return info.Members
}
