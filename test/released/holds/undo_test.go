package holds

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// outage fails the requests of one method until it ends.
type outage struct {
	method string
	ended  atomic.Bool
	once   sync.Once
	served chan struct{} // closed when a node has executed one
}

func newOutage(method string) *outage { return &outage{method: method, served: make(chan struct{})} }

func (o *outage) intercept(method string, pass send) (*http.Response, error) {
	if method != o.method {
		return pass()
	}
	if !o.ended.Load() {
		return nil, io.ErrUnexpectedEOF
	}
	res, err := pass()
	if err == nil && res.StatusCode != http.StatusUnauthorized {
		o.once.Do(func() { close(o.served) })
	}
	return res, err
}

// end gives other requests time to overtake the delayed one, and then waits until it is executed.
func (o *outage) end(r *rig) {
	await(r, "other requests", time.After(time.Second))
	o.ended.Store(true)
	await(r, o.method, o.served)
}

// Promise T5: the cancel of an abandoned Lock is delayed until the session has asked again.
func TestLateCancelKeepsAMultiLock(t *testing.T) {
	r := newRig(t, false)
	other := r.session(r.Root, time.Hour)
	first, err := other.Mutex(r.name).Lock(r.ctx)
	testkit.Must(r.t, err)
	cancels := newOutage("CancelAcquire")
	s := r.session(r.streamless(profile.Lock, cancels.intercept), time.Hour)
	ctx, cancel := context.WithCancel(r.ctx)
	abandoned := async(func() error {
		_, err := s.Mutex(r.name, conclave.WithWait(2*time.Second)).Lock(ctx)
		return err
	})
	r.waiting(1)
	cancel()
	if await(r, "the canceled Lock", abandoned) == nil {
		t.Fatal("the canceled Lock succeeded")
	}
	r.waiting(0)

	locked := async(func() error {
		_, err := s.All(s.Mutex(r.name+"/other"), s.Mutex(r.name)).Lock(r.ctx)
		return err
	})
	await(r, "the multi-lock's request", time.After(time.Second))
	testkit.Must(r.t, first.Unlock(r.ctx))
	cancels.end(r)
	testkit.Must(r.t, await(r, "the multi-lock", locked))
	if _, err := other.Mutex(r.name).TryLock(r.ctx); !errors.Is(err, conclave.ErrHeld) {
		t.Errorf("another session's TryLock returned %v", err)
	}
}

// Promise T5: the request to leave a group is delayed until the session has asked to join again.
func TestLateLeaveKeepsTheNextMembership(t *testing.T) {
	r := newRig(t, false)
	leaves := newOutage("LeaveGroup")
	s := r.session(r.streamless(profile.JoinPartitions, leaves.intercept), ttl)
	err := s.Partitions(r.name, 2).Do(r.ctx, func(context.Context, conclave.Partitions) error {
		return r.Root.Group(r.name).Break(r.ctx, s.ID(), reason, actor)
	})
	testkit.Must(r.t, err) // the function has completed, so the failure to leave is only logged
	joined := async(func() error {
		_, err := joinGroup(r, s)
		return err
	})
	leaves.end(r)
	testkit.Must(r.t, await(r, "the partitions", joined))
	if grants, err := s.Grants(r.ctx); err != nil || len(grants) != 1 {
		t.Errorf("the session works on partitions, and its grants are %v, %v", grants, err)
	}
}

// Promise T5: a cancel identifies its request by a number, which must be unique within the lease.
func TestAttachedSessionCancelsOnlyItsOwnRequest(t *testing.T) {
	r := newRig(t, false)
	s := r.session(r.client(profile.Lock), time.Hour)
	_, err := s.Semaphore(r.name, 1).Lock(r.ctx)
	testkit.Must(r.t, err)
	requests := newOutage("AcquireLocks")
	attached, err := r.streamless(profile.Lock, requests.intercept).AttachSession(r.ctx, s.ID())
	testkit.Must(r.t, err)
	ctx, cancel := context.WithTimeout(r.ctx, 500*time.Millisecond)
	defer cancel()
	if _, err := attached.Semaphore(r.name, 1).Lock(ctx); err == nil {
		t.Fatal("Lock succeeded during the outage")
	}
	if _, err := r.session(r.Root, time.Hour).Semaphore(r.name, 1).TryLock(r.ctx); !errors.Is(err, conclave.ErrHeld) {
		t.Errorf("another session's TryLock returned %v", err)
	}
}

// Promise T5: the first Do still has to leave, which would end the membership of a second one.
func TestSessionRejoinsOnlyAfterDoHasReturned(t *testing.T) {
	r := newRig(t, false)
	s := r.session(r.client(profile.JoinPartitions), time.Hour)
	var second error
	first := s.Partitions(r.name, 2).Do(r.ctx, func(context.Context, conclave.Partitions) error {
		testkit.Must(r.t, r.Root.Group(r.name).Break(r.ctx, s.ID(), reason, actor))
		_, second = joinGroup(r, s)
		return nil
	})
	if !errors.Is(second, conclave.ErrAlreadyHeld) {
		t.Errorf("the first Do returned %v, and the second one %v", first, second)
	}
}

// Promise R10: a member leaves even if it has lost the permission to join.
func TestLeaveWithoutAPermission(t *testing.T) {
	r := newRig(t, false)
	user := profile.NamedUser("denied-leave", profile.JoinPartitions)
	testkit.Must(r.t, user.Create(r.ctx, r.Root))
	defer func() { testkit.Must(r.t, r.Root.DeleteUser(r.ctx, user.Name)) }()
	c, err := r.Dial(r.ctx, profile.ClientPort, user)
	testkit.Must(r.t, err)
	defer func() { testkit.Must(r.t, c.Close()) }()
	s := r.session(c, time.Hour)
	err = s.Partitions(r.name, 1).Do(r.ctx, func(context.Context, conclave.Partitions) error {
		testkit.Must(r.t, r.Root.RevokeRole(r.ctx, user.Name, user.Name))
		return io.EOF
	})
	group, failed := r.Root.Group(r.name).Info(r.ctx)
	testkit.Must(r.t, failed)
	if cause := context.Cause(s.Context()); !errors.Is(err, io.EOF) || cause != nil || group.Size != 0 {
		t.Errorf("Do returned %v; the session ended with %v; the group has %d members", err, cause, group.Size)
	}
}
