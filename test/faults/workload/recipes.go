package workload

import (
	"context"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// recipe presents one kind of hold in the same way as all others.
type recipe struct {
	name string
	// user has the smallest role that can acquire the hold.
	user      profile.User
	exclusive bool
	// offer, if set, must be called before a hold can be acquired.
	offer   func(ctx context.Context, admin *conclave.Client, name string) error
	acquire acquireFunc
	// rival, if set, acquires an exclusive hold that makes acquire wait.
	rival acquireFunc
	// find returns the current grant, or nil.
	find func(ctx context.Context, admin *conclave.Client, name string) (*target, error)
	// changes says that its holds can be upgraded and downgraded.
	changes bool
	// etcd, if set, replaces all other functions.
	etcd etcdCall
}

type acquireFunc func(ctx context.Context, s *conclave.Session, name string) (*grant, error)

// grant is a hold as its holder sees it.
type grant struct {
	token   conclave.Token
	ctx     context.Context
	release func(context.Context) error
	guard   conclave.Condition          // nil for a barrier, and if hold has it
	hold    *conclave.Hold              // only of a single mutex
	finish  func(context.Context) error // only of a job
	end     func() conclave.Op          // releases it in a transaction; only of a single mutex or a term
}

// target is a hold as an administrator sees it.
type target struct {
	token   conclave.Token
	guard   conclave.Condition // nil if the recipe has none
	breakIt func(context.Context) error
}

const breakReason, breakActor = "a test of breaks", "the load"

var lockUser = profile.UserFor(profile.Lock)

var recipes = []recipe{
	{name: "mutex", user: lockUser, exclusive: true, acquire: lockMutex, rival: lockMutex, find: findHold},
	{name: "shared-lock", user: lockUser, acquire: lockShared, rival: lockMutex, find: findHold},
	{name: "semaphore", user: lockUser, exclusive: true, acquire: lockSemaphore, rival: lockSemaphore, find: findHold},
	{name: "multi-lock", user: lockUser, exclusive: true, acquire: lockTwo, rival: lockMutex, find: findHold},
	{name: "term", user: profile.UserFor(profile.Campaign), exclusive: true, acquire: campaign, rival: campaign, find: findTerm},
	{name: "partition", user: profile.UserFor(profile.JoinPartitions), exclusive: true, acquire: joinGroup, rival: joinGroup, find: findPartition},
	{name: "barrier", user: profile.UserFor(profile.EnterBarriers), acquire: enterBarrier(1), find: findRound},
	{name: "claim", user: profile.UserFor(profile.Work), exclusive: true, offer: enqueueJob, acquire: claimJob(contestTimeout), rival: claimJob(contestTimeout), find: findClaim},
}

func grantOf(hold *conclave.Hold, err error) (*grant, error) {
	if err != nil {
		return nil, err
	}
	return &grant{token: hold.Token(), ctx: hold.Context(), release: hold.Unlock, hold: hold, end: hold.OpUnlock}, nil
}

func lockMutex(ctx context.Context, s *conclave.Session, name string) (*grant, error) {
	return grantOf(s.Mutex(name).Lock(ctx))
}

func lockShared(ctx context.Context, s *conclave.Session, name string) (*grant, error) {
	return grantOf(s.Mutex(name, conclave.Shared()).Lock(ctx))
}

// lockSemaphore takes two slots of three, which leaves no room for a second holder.
func lockSemaphore(ctx context.Context, s *conclave.Session, name string) (*grant, error) {
	return grantOf(s.Semaphore(name, 3, conclave.Take(2)).Lock(ctx))
}

func lockTwo(ctx context.Context, s *conclave.Session, name string) (*grant, error) {
	holds, err := s.All(s.Mutex(name+"/other"), s.Mutex(name)).Lock(ctx)
	if err != nil {
		return nil, err
	}
	return &grant{token: holds[1].Token(), guard: holds[1].Guard(), ctx: holds.Context(), release: holds.Unlock}, nil
}

func findHold(ctx context.Context, admin *conclave.Client, name string) (*target, error) {
	info, err := admin.GetMutex(ctx, name)
	if err != nil || len(holdersOf(info)) == 0 {
		return nil, err
	}
	ref := refOf(holdersOf(info)[0])
	return &target{ref.Token, ref.Guard(), func(ctx context.Context) error {
		_, err := admin.Mutex(name).Break(ctx, breakReason, breakActor, conclave.OnlyToken(ref.Token))
		return err
	}}, nil
}

func campaign(ctx context.Context, s *conclave.Session, name string) (*grant, error) {
	term, err := s.Election(name).Campaign(ctx, "leader")
	if err != nil {
		return nil, err
	}
	return &grant{
		token: term.Number(), guard: term.Guard(), ctx: term.Context(),
		release: func(ctx context.Context) error { return term.Resign(ctx) },
		end:     func() conclave.Op { return term.OpResign() },
	}, nil
}

func findTerm(ctx context.Context, admin *conclave.Client, name string) (*target, error) {
	info, err := admin.Election(name).Info(ctx)
	if err != nil || info.Leader == nil {
		return nil, err
	}
	return &target{info.Leader.Term, conclave.ElectionGuard(name, info.Leader.Term), func(ctx context.Context) error {
		_, err := admin.Election(name).HandOver(ctx, "", breakReason, breakActor)
		return err
	}}, nil
}

// joinGroup joins a group with one partition and waits for that partition. The membership
// ends with the first share, with the release, or with the session.
func joinGroup(ctx context.Context, s *conclave.Session, name string) (*grant, error) {
	return during(ctx, func(ctx context.Context, hold func(*grant)) error {
		return s.Partitions(name, 1).Do(ctx, func(share context.Context, mine conclave.Partitions) error {
			hold(&grant{token: mine[0].Token, guard: mine[0].Guard(), ctx: share})
			return nil
		})
	})
}

// during returns the grant of a call that holds it only while a callback runs. hold blocks until the grant ends.
func during(ctx context.Context, call func(ctx context.Context, hold func(*grant)) error) (*grant, error) {
	calling, leave := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, leave)()
	granted, left := make(chan *grant), make(chan error, 1)
	release := func(context.Context) error {
		leave()
		return <-left
	}
	go func() {
		left <- call(calling, func(g *grant) {
			g.release = release
			granted <- g
			<-g.ctx.Done()
			leave()
		})
	}()
	select {
	case g := <-granted:
		return g, nil
	case err := <-left:
		if err == nil {
			return &grant{ctx: ctx, release: func(context.Context) error { return nil }}, nil // success without a token
		}
		return nil, err
	}
}

func findPartition(ctx context.Context, admin *conclave.Client, name string) (*target, error) {
	info, err := admin.Group(name).Info(ctx)
	if err != nil {
		return nil, err
	}
	for _, m := range info.Members {
		if len(m.Partitions) > 0 {
			return &target{m.Partitions[0].Token, m.Partitions[0].Guard(), func(ctx context.Context) error {
				return admin.Group(name).Break(ctx, m.Lease, breakReason, breakActor)
			}}, nil
		}
	}
	return nil, nil
}

func enterBarrier(parties int) acquireFunc {
	return func(ctx context.Context, s *conclave.Session, name string) (*grant, error) {
		round, err := s.Barrier(name, parties, conclave.BreakOnLoss).Enter(ctx)
		if err != nil {
			return nil, err
		}
		return &grant{token: round.Number(), ctx: round.Context(), release: round.LeaveNow}, nil
	}
}

func findRound(ctx context.Context, admin *conclave.Client, name string) (*target, error) {
	info, err := admin.Barrier(name).Info(ctx)
	if err != nil || len(info.Rounds) == 0 {
		return nil, err
	}
	return &target{info.Rounds[0].Number, nil, func(ctx context.Context) error {
		_, err := admin.Barrier(name).Break(ctx, breakReason, breakActor)
		return err
	}}, nil
}

func enqueueJob(ctx context.Context, admin *conclave.Client, name string) error {
	_, err := admin.Queue(name).Enqueue(ctx, []byte("job"))
	return err
}

// claimJob claims the only job of a queue. Releasing it passes it to the next worker.
func claimJob(claimFor time.Duration) acquireFunc {
	return func(ctx context.Context, s *conclave.Session, name string) (*grant, error) {
		jobs, err := s.Worker(name).Claim(ctx, 1, conclave.WithClaimFor(claimFor))
		if err != nil {
			return nil, err
		}
		job := jobs[0]
		return &grant{
			token: job.Receipt, guard: job.Guard(), ctx: job.Context(),
			release: func(ctx context.Context) error { return job.Nack(ctx, conclave.RetryIn(0)) },
			finish:  func(ctx context.Context) error { return job.Ack(ctx) },
		}, nil
	}
}

func findClaim(ctx context.Context, admin *conclave.Client, name string) (found *target, _ error) {
	for job, err := range admin.Queue(name).Peek(ctx, conclave.JobClaimed) {
		if err != nil {
			return nil, err
		}
		found = &target{job.Receipt, conclave.ClaimGuard(name, job.ID, job.Receipt), func(ctx context.Context) error {
			return admin.Queue(name).Cancel(ctx, job.ID, breakReason)
		}}
	}
	return found, nil
}
