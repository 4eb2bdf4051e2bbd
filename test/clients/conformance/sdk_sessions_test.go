package conformance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
	"github.com/conclavehq/conclave/test/rig/profile"
)

func TestSDKSessions(t *testing.T) {
	testtier.Full(t)
	c, _ := productionCluster(t)
	t.Run("Alone", func(t *testing.T) { // its load would delay the renewals of the other cases
		t.Run("ClosedClientGrantsNothing", func(t *testing.T) { runSDKCase(t, c, closedClientGrantsNothing) })
	})
	for name, steps := range sdkSessionCases {
		t.Run(name, func(t *testing.T) { runSDKCase(t, c, steps) })
	}
}

func closedClientGrantsNothing(r *rig) {
	const rounds, waiters = 8, 300
	for round := range rounds {
		name, c := fmt.Sprint(round), r.direct(profile.Ports()[round%2], profile.Lock)
		r.take(name)
		ctx, cancel := context.WithCancel(r.ctx)
		var locks []<-chan error
		for i := range waiters {
			locks = append(locks, inBackground(func() error {
				s, err := c.NewSession(ctx, conclave.WithTTL(time.Hour))
				if err != nil {
					return err
				}
				return errorOf([]*conclave.Mutex{s.Mutex(name), s.Semaphore(name, 2)}[i%2].Lock(ctx))
			}))
		}
		r.waiters(name, waiters)
		cancel()
		r.must(c.Close())
		for _, lock := range locks {
			r.require(r.result("Lock", lock) != nil, "Lock succeeded while another session holds the mutex")
		}
	}
}

// outage fails the requests of a method. The returned function gives other requests time to overtake
// them, and then waits until one is executed.
func (r *rig) outage(method string) (end func()) {
	r.Handle(method, (*proxy.Call).Abort)
	return func() {
		r.elapse(time.Second)
		var served atomic.Bool
		r.Handle(method, func(c *proxy.Call) {
			res := c.Fetch()
			served.CompareAndSwap(false, !res.Unauthenticated())
			c.Reply(res)
		})
		r.until(method, served.Load)
	}
}

func (r *rig) stillTaken(m *conclave.Mutex) {
	_, err := m.TryLock(r.brief())
	r.require(errors.Is(err, conclave.ErrHeld), "another session's TryLock returned %v", err)
}

// ownRequest lets a renewal see the effect of the holder's own request before the holder has the response.
func ownRequest(task profile.Task, method string, request func(r *rig, s *conclave.Session) error) func(*rig) {
	return func(r *rig) {
		s := r.sessionOf(r.streamless(task), ttl)
		arrived, deliver := r.delay(method)
		requested := inBackground(func() error { return request(r, s) })
		r.await("the request", arrived)
		before := len(r.Calls("RenewLease"))
		r.until("a whole renewal", func() bool { return len(r.Calls("RenewLease")) >= before+2 })
		deliver <- true
		r.must(r.result(method, requested))
	}
}

func releasedBy(release func(context.Context) error, held context.Context) error {
	if err := release(held); err != nil || !errors.Is(context.Cause(held), conclave.ErrReleased) {
		return fmt.Errorf("the release returned %v, and the grant ended with %v", err, context.Cause(held))
	}
	return nil
}

// breakIsPushed has no proxy between the stream and a port (promise R6).
func breakIsPushed(port profile.Port) func(*rig) {
	return func(r *rig) {
		held := sdkGrants["mutex"].held(r, r.sessionOf(r.direct(port, profile.Lock), time.Hour))
		r.breakHold(resource)
		r.await("the loss", held.Done())
		r.require(errors.Is(context.Cause(held), conclave.ErrBroken), "the cause is %v", context.Cause(held))
	}
}

var sdkSessionCases = map[string]func(*rig){
	"BreakIsPushedOnTheClientPort": breakIsPushed(profile.ClientPort),
	"BreakIsPushedOnTheEtcdPort":   breakIsPushed(profile.EtcdPort),

	// Promise R7: the grants do not fit into one request.
	"RenewalChecksAllGrants": func(r *rig) {
		s := r.sessionOf(r.streamless(profile.Lock), ttl)
		var all []conclave.Holds
		for i := range 160 {
			var mutexes []*conclave.Mutex
			for j := range 16 {
				mutexes = append(mutexes, s.Mutex(fmt.Sprint(i, "/", j)))
			}
			holds, err := s.All(mutexes...).TryLock(r.brief())
			r.must(err)
			all = append(all, holds)
		}
		r.lostByNextRenewal(s, all[0][0].Context(), func() {
			for _, hold := range all[0] {
				r.must(r.root.ReleaseHold(r.brief(), hold.Ref()))
			}
		})
		for i, holds := range all {
			for _, hold := range holds {
				r.require(hold.Held() == (i > 0), "%s: Held is %t", hold.Name(), hold.Held())
			}
		}
	},

	// A block delays the revocation, so the wait could still be granted.
	"CloseUnderABlockCancelsTheWaits": func(r *rig) {
		c, long := r.direct(profile.ClientPort, profile.Lock), conclave.WithTTL(time.Hour)
		running, finish := make(chan struct{}), make(chan struct{})
		defer close(finish)
		inBackground(func() error {
			return c.Mutex("busy", long).Do(r.ctx, func(context.Context, *conclave.Hold) error {
				close(running)
				<-finish
				return nil
			})
		})
		r.await("the block", running)
		r.take("m")
		locked := inBackground(func() error { return errorOf(c.Mutex("m", long).Lock(r.ctx)) })
		r.waiters("m", 1)
		r.must(c.Close())
		r.require(errors.Is(r.result("Lock", locked), conclave.ErrClosed), "Lock did not fail with the close")
		r.require(r.mutex("m").Waiting == 0, "the closed client still waits")
		r.stillTaken(r.rival().Mutex("busy"))
	},

	"OwnUpgradeIsNoLoss": ownRequest(profile.Lock, "ChangeLock", func(r *rig, s *conclave.Session) error {
		return s.Mutex("m", conclave.Upgradable()).Do(r.ctx, func(ctx context.Context, h *conclave.Hold) error { return h.Upgrade(ctx) })
	}),
	"OwnLeaveIsNoLoss": ownRequest(profile.EnterBarriers, "LeaveBarrier", func(r *rig, s *conclave.Session) error {
		round, err := s.Barrier("b", 1).Enter(r.ctx)
		if err != nil {
			return err
		}
		return releasedBy(func(ctx context.Context) error { return round.Leave(ctx) }, round.Context())
	}),
	"OwnAckIsNoLoss": ownRequest(profile.Work, "AckJob", func(r *rig, s *conclave.Session) error {
		job, err := claimJob(r, s)
		if err != nil {
			return err
		}
		return releasedBy(func(ctx context.Context) error { return job.Ack(ctx) }, job.Context())
	}),

	// A request that is sent again after a login needs no confirmation.
	"UncontendedLockIsOneRequest": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		r.Handle("Login", (*proxy.Call).Pass)
		session := r.session(time.Hour)
		r.elapse(profile.TokenTTL)
		var served atomic.Int32
		r.Handle("", func(c *proxy.Call) {
			res := c.Fetch()
			if !res.Unauthenticated() {
				served.Add(1)
			}
			c.Reply(res)
		})
		for range 10 {
			r.do("release", fields{"of": r.lockInSession(session)})
		}
		r.require(served.Load() == 20, "10 locks and releases took %d requests", served.Load())
	},

	// A revocation would start no lock-delay. The drivers have no explicit session in the case of this name.
	"LostSessionIsNotRevoked": func(r *rig) {
		s := r.sessionOf(r.streamless(profile.Lock), ttl)
		r.Handle("RenewLease", unacknowledged)
		r.await("the loss", s.Context().Done())
		r.must(s.Close(r.brief()))
		r.require(len(r.Calls("RevokeLease")) == 0, "the client revoked a lost session")
	},

	// Promise R14: the close of a lost session waits for a function that has outlasted its time to stop.
	"LostSessionIsAbandonedAfterItsCode": func(r *rig) {
		s, end, signaled := r.sessionOf(r.streamless(profile.Lock), ttl), make(chan struct{}), make(chan struct{})
		r.Handle("RenewLease", unacknowledged)
		go s.Mutex("m").Do(r.ctx, func(ctx context.Context, _ *conclave.Hold) error {
			<-ctx.Done()
			close(signaled)
			<-end
			return nil
		})
		r.await("the loss", signaled)
		r.elapse(ttl / 4)
		r.must(s.Close(r.brief()))
		r.elapse(moment)
		calls := len(r.Calls("AbandonLease"))
		close(end)
		r.require(calls == 0, "the session was abandoned while its code was running")
		r.until("the session to be abandoned", func() bool { return len(r.Calls("AbandonLease")) > 0 })
	},

	// Promise R12
	"CanceledUpgradeLeavesTheShare": func(r *rig) {
		hold, err := r.streamless(profile.Lock).Mutex("m", conclave.Upgradable()).Lock(r.brief())
		r.must(err)
		share := hold.Ref()
		arrived, _ := r.delay("ChangeLock")
		ctx, cancel := context.WithCancel(r.ctx)
		defer cancel()
		upgraded := inBackground(func() error { return hold.Upgrade(ctx) })
		r.await("the upgrade", arrived)
		cancel()
		r.require(errors.Is(r.result("Upgrade", upgraded), context.Canceled) && hold.Held() && hold.Ref() == share, "the hold is %+v", hold.Ref())
		reader, err := r.rival().Mutex("m", conclave.Shared()).Lock(r.brief())
		r.must(err)
		r.must(errors.Join(errorOf(r.root.Put(r.brief(), "k", "v", hold.Guard())), hold.Unlock(r.brief()), reader.Unlock(r.brief())))
		r.take("m")
	},

	// The release arrives while the hold is upgraded, and so misses the share.
	"ReleaseBeforeTheCancellationOfAnUpgrade": func(r *rig) {
		hold, err := r.sessionOf(r.streamless(profile.Lock), time.Hour).Mutex("m", conclave.Upgradable()).Lock(r.brief())
		r.must(err)
		arrived, _ := r.delay("ChangeLock")
		endOutage, upgraded := r.outage("CancelRequest"), inBackground(func() error { return hold.Upgrade(hold.Context()) })
		r.await("the upgrade", arrived)
		_ = hold.Unlock(r.brief()) // it may report a loss
		r.require(r.result("Upgrade", upgraded) != nil, "the upgrade of a released hold has succeeded")
		endOutage()
		r.take("m")
	},

	// No renewal notices the silence, and the proxy responds to pings.
	"SilentConnectionOfACall": func(r *rig) {
		c := r.dialAs(r.userFor(profile.WriteKeys), r.URLs[:1])
		var silenced atomic.Pointer[proxy.Call]
		r.Handle("Put", func(c *proxy.Call) {
			if silenced.CompareAndSwap(nil, c); c.Connection() == silenced.Load().Connection() {
				c.Hang()
			}
			c.Pass()
		})
		r.must(errorOf(c.Put(r.brief(), "k", "v")))
		r.require(r.Calls("Put")[1].Connection() != silenced.Load().Connection(), "the retry used the silent connection")
	},

	// Promise Q6
	"CloseReturnsTheJobOfATryClaim": func(r *rig) {
		s := r.sessionOf(r.streamless(profile.Work), time.Hour)
		arrived, deliver := r.delay("ClaimJobs")
		claimed := inBackground(func() error { return errorOf(claimJob(r, s)) })
		r.await("the claim", arrived)
		r.must(s.Close(r.brief()))
		deliver <- true
		err := r.result("TryClaim", claimed)
		r.require(errors.Is(err, conclave.ErrSessionClosed), "TryClaim returned %v", err)
		job, err := r.root.Queue(resource).Get(r.brief(), r.job)
		r.require(err == nil && job.State == conclave.JobReady && job.Attempt == 0, "got %+v, %v", job, err)
	},

	// Undoing one caller's canceled Lock must not release what another caller was granted.
	"CancelKeepsTheSessionsHold": func(r *rig) {
		first, m := r.take("m"), r.sessionOf(r.streamless(profile.Lock), time.Hour).Mutex("m")
		waiter := inBackground(func() error { return errorOf(m.Lock(r.ctx)) })
		r.waiters("m", 1)
		sent := make(chan struct{})
		announce := sync.OnceFunc(func() { close(sent) })
		r.Once("AcquireMutex", func(c *proxy.Call) {
			announce()
			c.Hang()
		})
		ctx, cancel := context.WithCancel(r.ctx)
		defer cancel()
		canceled := inBackground(func() error { return errorOf(m.Lock(ctx)) })
		r.await("the second request", sent)
		r.must(first.Unlock(r.brief()))
		r.must(r.result("the grant", waiter))
		cancel()
		err := r.result("the canceled Lock", canceled)
		r.require(errors.Is(err, context.Canceled), "the canceled Lock returned %v", err)
		r.stillTaken(r.rival().Mutex("m"))
	},

	// Promise T5: the cancellation of a Lock is delayed until the session has asked again.
	"LateCancelKeepsAMultiLock": func(r *rig) {
		first, s, endOutage := r.take("m"), r.sessionOf(r.streamless(profile.Lock), time.Hour), r.outage("CancelRequest")
		ctx, cancel := context.WithCancel(r.ctx)
		defer cancel()
		canceled := inBackground(func() error { return errorOf(s.Mutex("m", conclave.WithWait(2*time.Second)).Lock(ctx)) })
		r.waiters("m", 1)
		cancel()
		r.require(r.result("the canceled Lock", canceled) != nil, "the canceled Lock succeeded")
		r.waiters("m", 0)
		locked := inBackground(func() error { return errorOf(s.All(s.Mutex("other"), s.Mutex("m")).Lock(r.ctx)) })
		r.elapse(time.Second)
		r.must(first.Unlock(r.brief()))
		endOutage()
		r.must(r.result("the multi-lock", locked))
		r.stillTaken(r.rival().Mutex("m"))
	},

	// Promise T5: the request to leave a group is delayed until the session has asked to join again.
	"LateLeaveKeepsTheNextMembership": func(r *rig) {
		s, endOutage := r.sessionOf(r.streamless(profile.JoinPartitions), ttl), r.outage("LeaveGroup")
		r.must(s.Partitions(resource, 2).Do(r.ctx, func(context.Context, conclave.Partitions) error {
			return r.root.Group(resource).Break(r.ctx, s.ID(), "deploy 42", "ada")
		})) // the function has completed, so the failure to leave is only logged
		joined := inBackground(func() error { return errorOf(joinGroup(r, s)) })
		endOutage()
		r.must(r.result("the partitions", joined))
		grants, err := s.Grants(r.brief())
		r.require(err == nil && len(grants) == 1, "the session works on partitions, and its grants are %v, %v", grants, err)
	},

	// Promise T5: a cancellation identifies its request by a number, which must be unique within the lease.
	"AttachedSessionCancelsOnlyItsOwnRequest": func(r *rig) {
		s := r.sessionOf(r.direct(profile.ClientPort, profile.Lock), time.Hour)
		r.must(errorOf(s.Semaphore("m", 1).Lock(r.brief())))
		r.outage("AcquireLocks")
		attached, err := r.streamless(profile.Lock).AttachSession(r.brief(), s.ID())
		r.must(err)
		ctx, cancel := context.WithTimeout(r.ctx, time.Second/2)
		defer cancel()
		r.require(errorOf(attached.Semaphore("m", 1).Lock(ctx)) != nil, "Lock succeeded during the outage")
		r.stillTaken(r.rival().Semaphore("m", 1))
	},

	// Promise T5: the first Do still has to leave, which would end the membership of a second one.
	"RejoinsOnlyAfterDoHasReturned": func(r *rig) {
		s := r.sessionOf(r.direct(profile.ClientPort, profile.JoinPartitions), time.Hour)
		var second error
		first := s.Partitions(resource, 2).Do(r.brief(), func(context.Context, conclave.Partitions) error {
			if second = r.root.Group(resource).Break(r.ctx, s.ID(), "deploy 42", "ada"); second == nil {
				second = errorOf(joinGroup(r, s))
			}
			return nil
		})
		r.require(errors.Is(second, conclave.ErrAlreadyHeld), "the first Do returned %v, and the second one %v", first, second)
	},

	// Promise R10: a member leaves even if it has lost the permission to join.
	"LeaveWithoutAPermission": func(r *rig) {
		user, root := profile.NamedUser("denied-leave", profile.JoinPartitions), r.cluster.nodes.Root
		r.must(user.Create(r.brief(), root))
		s := r.sessionOf(r.dialAs(user, r.cluster.urls), time.Hour)
		err := s.Partitions(resource, 1).Do(r.brief(), func(context.Context, conclave.Partitions) error {
			if err := root.RevokeRole(r.ctx, user.Name, user.Name); err != nil {
				return err
			}
			return io.EOF
		})
		r.require(errors.Is(err, io.EOF) && len(r.members()) == 0, "Do returned %v, and the members are %v", err, r.members())
		r.must(context.Cause(s.Context()))
	},
}
