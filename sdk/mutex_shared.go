package conclave

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// This file has the locks that use AcquireLocks: shared holds, semaphores, and several mutexes at once.

// Shared locks the mutex for reading: shared holds can coexist, while a lock without this option is
// exclusive. Readers and writers use one FIFO queue, so neither starves; only a nested reader and
// an upgrade go first. A session can have several shared holds of a mutex.
func Shared() MutexOption {
	return mutexOptionFunc(func(m *Mutex) { m.units = 1 })
}

// Upgradable is Shared for a reader that may become the writer; see Hold.Upgrade. A mutex has at most
// one upgradable hold at a time.
func Upgradable() MutexOption {
	return mutexOptionFunc(func(m *Mutex) { m.units, m.upgradable = 1, true })
}

// Semaphore returns a mutex that is shared by at most slots holds at a time. Each Hold has a Slot
// from 0 to slots-1, e.g. the number of a GPU. Callers can pass different limits for the same name,
// and each waits until its request fits. Mutex.SetLimit limits them all. If slots is below 1,
// locking fails with ErrInvalid.
func (c *Client) Semaphore(name string, slots int, opts ...MutexOption) *Mutex {
	m := c.Mutex(name, opts...)
	m.units, m.capacity = max(m.units, 1), int64(slots)
	if slots < 1 { // to the service, 0 means no limit
		m.invalid = invalidf("a semaphore must have at least 1 slot, not %d", slots)
	}
	return m
}

// Semaphore is Client.Semaphore in this session.
func (s *Session) Semaphore(name string, slots int, opts ...MutexOption) *Mutex {
	m := s.client.Semaphore(name, slots, opts...)
	m.session = s
	return m
}

// Take acquires n units of a semaphore atomically. The Hold still has a single Slot. A large request
// is not starved by small ones. If n is below 1, locking fails with ErrInvalid.
func Take(n int) MutexOption {
	return mutexOptionFunc(func(m *Mutex) {
		if m.units = int64(n); n < 1 {
			m.invalid = invalidf("Take(%d): must be at least 1", n)
		}
	})
}

// Locks are several mutexes that are locked together.
type Locks struct {
	client  *Client
	session *Session // nil unless it is explicit
	mutexes []*Mutex
}

// Locks combines up to 16 mutexes, so that they are locked atomically. None is held during the wait, so
// their order does not matter. The shortest WithWait and WithTimeLimit of the mutexes apply, and the session options of all.
func (c *Client) Locks(mutexes ...*Mutex) *Locks { return &Locks{client: c, mutexes: mutexes} }

// All is Client.Locks with this session as the holder.
func (s *Session) All(mutexes ...*Mutex) *Locks {
	return &Locks{client: s.client, session: s, mutexes: mutexes}
}

// Lock blocks until it holds all the mutexes. See Mutex.Lock.
func (l *Locks) Lock(ctx context.Context) (Holds, error) {
	return l.lock(ctx, true)
}

func (l *Locks) lock(ctx context.Context, wait bool) (Holds, error) {
	holds, err := l.acquire(ctx, wait)
	for _, hold := range holds {
		hold.grant.WatchUntilReleased()
	}
	return holds, withOp(err, "lock %s", l)
}

// TryLock locks the mutexes if all are available. Otherwise it fails with ErrHeld.
func (l *Locks) TryLock(ctx context.Context) (Holds, error) {
	return l.lock(ctx, false)
}

// Do runs fn while it holds all mutexes. The context passed to fn also ends if one
// of them is lost. See Mutex.Do.
func (l *Locks) Do(ctx context.Context, fn func(ctx context.Context, h Holds) error) error {
	holds, err := l.acquire(ctx, true)
	if err != nil {
		return notStarted(withOp(err, "lock %s", l))
	}
	for _, h := range holds {
		ctx = h.keptBy(ctx)
	}
	err, _ = runUnder(ctx, func(ctx context.Context) error { return fn(ctx, holds) }, holds.Unlock,
		each(holds, func(h *Hold) *tenure { return &h.tenure })...)
	return err
}

func (l *Locks) kind() string {
	switch {
	case len(l.mutexes) > 1:
		return kindLocks
	case l.mutexes[0].capacity > 0:
		return kindSemaphore
	}
	return kindLock
}

func (l *Locks) String() string {
	names := make([]string, len(l.mutexes))
	for i, m := range l.mutexes {
		names[i] = fmt.Sprintf("%q", m.name)
	}
	return "mutex " + strings.Join(names, ", ")
}

// Holds has one Hold for each mutex of a Locks, in the same order.
type Holds []*Hold

// Context is done when one of the holds ends. See Hold.Context.
func (h Holds) Context() context.Context {
	ctx := h[0].Context()
	for _, hold := range h[1:] {
		ctx, _ = hold.grant.DeriveContext(hold.keptBy(ctx)) // it stops with the hold
	}
	return ctx
}

// Guards makes a transaction fail with ErrGuardFailed unless all mutexes are still
// held.
func (h Holds) Guards() []Guard { return each(h, (*Hold).Guard) }

// Unlock releases all holds in one commit. See Hold.Unlock.
func (h Holds) Unlock(ctx context.Context) (err error) {
	switch len(h) {
	case 0:
		return nil
	case 1:
		return h[0].Unlock(ctx)
	}
	ctx, stop := grant.Outliving(ctx)
	defer stop()
	s := h[0].session
	defer s.use()()
	var held []*conclavev1.HoldRef
	for _, hold := range h {
		hold.grant.Settle(func() {
			if lost := hold.grant.Lost(); lost != nil {
				err = lost
				hold.grant.ReleaseLost(hold.release(hold.Ref()))
			} else if hold.grant.Err() == nil {
				held = append(held, hold.Ref().proto())
				hold.grant.End(ErrReleased)
			}
		})
	}
	if len(held) == 0 {
		return err
	}
	left := s.lease.Release(ctx, func(ctx context.Context, id *call.RequestID) error {
		return s.releaseLocks(ctx, id, held)
	}, each(held, func(ref *conclavev1.HoldRef) grant.QueueKey { return grant.MutexQueue(ref.GetName()) })...)
	if err == nil {
		err = left
	}
	return withOp(err, "unlock %s", (&Locks{mutexes: each(h, func(hold *Hold) *Mutex { return hold.mutex })}))
}

func (s *Session) releaseLocks(ctx context.Context, id *call.RequestID, holds []*conclavev1.HoldRef) error {
	req := &conclavev1.ReleaseLocksRequest{Namespace: s.client.namespaceAddress(), Holds: holds}
	res, err := call.MutateAs(ctx, s.client.calls, id, procedures.ReleaseLocks, req, &req.RequestId)
	if lost := res.GetLost(); err == nil && len(lost) > 0 {
		return &Error{Reason: fault.Lost, Message: fmt.Sprintf("mutex %q was lost before its release", lost[0].GetName()), Token: Token(lost[0].GetToken())}
	}
	return err
}

func (l *Locks) acquire(ctx context.Context, wait bool) (_ Holds, err error) {
	if len(l.mutexes) == 0 {
		return nil, invalidf("no mutex was specified")
	}
	waited := l.client.observeWait(ctx, l.kind(), l.mutexes[0].name)
	var first *Hold
	defer func() { waited(first, err) }()
	var opens []SessionOption
	for _, m := range l.mutexes {
		if opens = append(opens, m.opens...); m.invalid != nil {
			return nil, m.invalid
		}
	}
	holds, err := inSession(ctx, l.client, l.session, opens, func(s *Session) (Holds, error) { return l.request(ctx, s, wait) })
	if err == nil {
		first = holds[0]
	}
	return holds, err
}

// request locks the mutexes in a session.
func (l *Locks) request(ctx context.Context, s *Session, wait bool) (Holds, error) {
	req := &conclavev1.AcquireLocksRequest{
		Namespace: s.client.namespaceAddress(),
		LeaseId:   int64(s.id),
		Ask:       s.lease.Asks.Add(1),
		Keeps:     s.keptIn(ctx),
		Separate:  s.shared(),
	}
	var delay, bound, limit time.Duration
	purpose := ""
	for _, m := range l.mutexes {
		req.Parts = append(req.Parts, &conclavev1.LockPart{Name: m.name, Units: m.units, Room: m.capacity, Upgradable: m.upgradable})
		delay = max(delay, m.lockDelay)
		if bound == 0 || 0 < m.wait && m.wait < bound {
			bound = m.wait
		}
		if limit == 0 || m.timeLimit != 0 && m.timeLimit < limit {
			limit = m.timeLimit
		}
		if purpose == "" {
			purpose = m.purpose
		}
	}
	req.LockDelay, req.TimeLimit, req.Card = optional(delay), optional(limit), s.describe(purpose)
	if wait {
		if req.WaitForever = bound == 0; bound > 0 {
			req.Wait = durationpb.New(bound)
		}
	}
	res, granted, err := grant.Request[*conclavev1.AcquireLocksRequest, *conclavev1.AcquireLocksResponse]{
		Session: s.lease, Name: l.mutexes[0].name, Method: procedures.AcquireLocks, Req: req, IDField: &req.RequestId,
		Waits: wait, Queues: s.asHolder(each(l.mutexes, func(m *Mutex) grant.QueueKey { return grant.MutexQueue(m.name) })...),
	}.Acquire(ctx, l.keys)
	if err != nil {
		return nil, err
	}
	holds := make(Holds, len(l.mutexes))
	for i, m := range l.mutexes {
		holds[i] = m.held(s.keeping(granted[i]).observedAs(l.kind()))
	}
	for _, hold := range holds {
		if err := cmp.Or(hold.grant.Err(), checkTimeLimit(req.TimeLimit, res.GetTimeLimit())); err != nil {
			_ = holds.Unlock(ctx) // it is retried, or the session is given up
			return nil, err
		}
	}
	return holds, nil
}

// keys returns the grant of each mutex. One that the response omits has no token.
func (l *Locks) keys(res *conclavev1.AcquireLocksResponse) []grant.Key {
	keys := make([]grant.Key, len(l.mutexes))
	for i, m := range l.mutexes {
		keys[i] = grant.Key{Kind: conclavev1.Lost_KIND_MUTEX, Name: m.name}
		if i < len(res.GetSlots()) {
			keys[i].Token, keys[i].Slot = res.GetToken(), res.GetSlots()[i]
		}
	}
	return keys
}
