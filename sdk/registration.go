package conclave

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

const registeredAgain = "another client deregistered it, and it has been registered again"

// Registration is an instance that this process has registered.
type Registration struct {
	client   *Client
	keeper   *keeper // nil in an explicit session
	watching sync.Once
	ctx      context.Context
	cancel   context.CancelCauseFunc
	health   *health

	// updating admits one update at a time, so that a health check cannot overwrite a drain.
	updating chan struct{}
	reported time.Time // when a health check has last caused one; protected by updating

	mu       sync.Mutex // protects the following
	session  *Session   // changes only if there is a keeper
	instance Instance
	ownDrain bool // the last status that r requested is InstanceDraining
}

func newRegistration(s *Session, instance Instance) *Registration {
	ctx, cancel := context.WithCancelCause(s.lease.Ctx)
	return &Registration{
		client:   s.client,
		session:  s,
		ctx:      grant.Live(ctx, func() { s.lease.Deadline.Passed() }),
		cancel:   cancel,
		health:   &health{},
		updating: make(chan struct{}, 1),
		instance: instance,
	}
}

// Instance returns the last known state of the instance. Changes by others show within two thirds of the TTL;
// in an explicit session, only once Context or KeepChecked has been called.
func (r *Registration) Instance() Instance {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.instance
}

// owner returns the session of the latest registration.
func (r *Registration) owner() *Session {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.session
}

// isRemoved reports whether the error of a session's request shows that it no longer has the instance.
func isRemoved(err error) bool { return fault.Is(err, "INSTANCE_NOT_FOUND", "INSTANCE_EXISTS") }

// observe records a state of the instance, unless a later one is known.
func (r *Registration) observe(now Instance) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Created != r.instance.Created || now.Modified < r.instance.Modified {
		return
	}
	if r.instance.Status == InstanceDraining && now.Status != InstanceDraining {
		r.ownDrain = false
	}
	r.instance = now
}

// Context is done when the instance is deregistered, by any client, or the client is closed; context.Cause
// returns the reason.
//
// In an explicit session, it also ends with that. The first call then opens a stream to watch for a removal, and
// for changes by others. Without read permission for the service, it checks once per renewal interval instead.
func (r *Registration) Context() context.Context {
	if r.keeper != nil {
		return r.ctx
	}
	r.watching.Do(func() {
		if !r.session.lease.Start(r.watch) {
			r.cancel(r.session.lease.Err())
		}
	})
	return r.ctx
}

// Update changes the instance. It fails with ErrInstanceNotFound if the instance
// is gone. While an administrator's drain is in effect, the status stays
// InstanceDraining, as Instance shows afterwards.
func (r *Registration) Update(ctx context.Context, opts ...UpdateOption) error {
	if r.keeper != nil {
		return r.updateKept(ctx, opts)
	}
	return r.exclusively(ctx, func() error { return r.update(ctx, opts...) })
}

// exclusively runs do when no other update through r is in progress.
func (r *Registration) exclusively(ctx context.Context, do func() error) error {
	select {
	case r.updating <- struct{}{}:
		defer func() { <-r.updating }()
		return do()
	case <-ctx.Done():
		own := r.Instance()
		return withOp(call.ContextError(ctx), "update %s of service %q", own.ID, own.Service)
	}
}

// update sends an update. Without options it only reads the instance, for which it needs
// no read permission.
func (r *Registration) update(ctx context.Context, opts ...UpdateOption) error {
	var req conclavev1.UpdateInstanceRequest
	for _, opt := range opts {
		opt.applyUpdate(&req)
	}
	status := InstanceStatus(req.GetStatus())
	r.mu.Lock()
	own, s := r.instance, r.session
	if status == InstanceDraining && own.Status != InstanceDraining {
		r.ownDrain = true
	} else if r.keeper != nil && status != 0 && status != InstanceDraining {
		r.ownDrain = false
	}
	r.mu.Unlock()
	if r.keeper != nil {
		if ended := cmp.Or(context.Cause(r.ctx), s.lease.Err()); ended != nil {
			return withOp(ended, "update %s of service %q", own.ID, own.Service)
		}
		var stop func()
		ctx, stop = call.Joined(ctx, s.lease.Ctx)
		defer stop()
	} else if r.superseded() {
		return withOp(&Error{Reason: "INSTANCE_NOT_FOUND", Message: registeredAgain}, "update %s of service %q", own.ID, own.Service)
	}
	now, err := r.sendUpdate(ctx, own, s, opts)
	if err != nil {
		return err
	}
	r.observe(now)
	if status != 0 && now.Status != status {
		r.client.calls.Log.Warn("registry: the status is unchanged because an administrator drained the instance",
			"service", own.Service, "instance", own.ID, "requested", status)
	}
	return nil
}

// Drain sets the status to InstanceDraining: clients should start nothing new with the
// instance.
func (r *Registration) Drain(ctx context.Context) error {
	return r.Update(ctx, SetStatus(InstanceDraining))
}

// Deregister cancels the registration's context and removes the instance.
// Removing a missing instance is not an error, and leaves a later registration of
// the same ID alone.
func (r *Registration) Deregister(ctx context.Context) error {
	r.cancel(&Error{Reason: fault.Released, Message: "the instance is deregistered"})
	if r.keeper != nil {
		return r.deregisterKept(ctx)
	}
	own := r.Instance()
	if r.superseded() {
		return nil
	}
	err := r.client.deregisterInstance(ctx, own.Service, own.ID, r.session.id)
	if isRemoved(err) {
		return nil
	}
	return err
}

// watch cancels the context when the instance is removed or replaced.
func (r *Registration) watch() {
	own := r.Instance()
	open := func() *conclavev1.WatchInstancesRequest {
		return &conclavev1.WatchInstancesRequest{Namespace: r.client.namespaceAddress(), Service: own.Service, Id: own.ID}
	}
	for failures := (call.Backoff{}); r.ctx.Err() == nil; pause.For(r.ctx, failures.Next(0)) {
		err := call.Follow(r.ctx, r.client.calls, (*call.Streams).WatchInstances, open, func(res *conclavev1.WatchInstancesResponse) bool {
			failures.Reset()
			if cause := r.lossIn(res, own); cause != nil {
				r.cancel(cause)
				return false
			}
			return true
		})
		if fault.Is(err, fault.PermissionDenied) {
			err = r.poll(own)
		}
		if err != nil && r.ctx.Err() == nil {
			r.client.calls.Log.Warn("registry: watching an instance failed", "service", own.Service, "instance", own.ID, "error", err)
		}
	}
}

// poll replaces the stream for a user who may only write the service. An empty update changes
// nothing, and fails unless the session still has the instance.
func (r *Registration) poll(own Instance) error {
	for pause.For(r.ctx, r.session.lease.TTL/3) {
		now, err := r.client.updateInstance(r.ctx, own.Service, own.ID, r.session.id, nil)
		switch {
		case isRemoved(err), err == nil && now.Created != own.Created:
			r.cancel(&Error{Reason: fault.Lost, Message: "another client deregistered it"})
		case err != nil:
			return err
		default:
			r.observe(now)
		}
	}
	return nil
}

// lossIn returns the loss of the instance, or nil if res shows none. It records other changes.
func (r *Registration) lossIn(res *conclavev1.WatchInstancesResponse, own Instance) error {
	if Revision(res.GetRevision()) < own.Created {
		return nil // the node is behind
	}
	for _, change := range res.GetChanges() {
		now := change.GetInstance()
		switch {
		case now.GetId() != own.ID:
			continue
		case !change.GetRemoved():
			if Revision(now.GetCreateRevision()) > own.Created {
				return &Error{Reason: fault.Lost, Message: registeredAgain}
			}
			if Revision(now.GetModRevision()) > own.Modified && LeaseID(now.GetLeaseId()) != own.Lease {
				return &Error{Reason: fault.Lost, Message: "another session has taken it over"}
			}
			r.observe(instanceFrom(now))
			return nil
		case Revision(now.GetCreateRevision()) != own.Created:
			return nil // an earlier registration
		case change.GetCause() == "deregistered":
			return &Error{Reason: fault.Lost, Message: "another client deregistered it"}
		}
		r.session.lease.Keeper.Check() // the session has ended, too, and is about to learn of it
		return nil
	}
	if res.GetSnapshot() {
		return &Error{Reason: fault.Lost, Message: "another client deregistered it"}
	}
	return nil
}

// maxRegistrations is the size above which registrations forgets those of lost sessions.
const maxRegistrations = 10_000

// registrations has a client's latest Registration of each instance, so that the next one
// can take over from it. It keeps those whose session was lost.
type registrations struct {
	mu     sync.Mutex
	latest map[instanceName]*Registration
}

func (all *registrations) get(name instanceName) *Registration {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.latest[name]
}

// add records a registration that its caller has not seen yet.
func (all *registrations) add(r *Registration) {
	name := instanceName{r.instance.Service, r.instance.ID}
	all.mu.Lock()
	defer all.mu.Unlock()
	if earlier := all.latest[name]; earlier != nil && earlier.session == r.session {
		r.takeOver(earlier)
	}
	if all.latest == nil {
		all.latest = make(map[instanceName]*Registration)
	}
	if len(all.latest) == maxRegistrations {
		maps.DeleteFunc(all.latest, func(_ instanceName, r *Registration) bool { return r.ctx.Err() != nil })
	}
	all.latest[name] = r
	context.AfterFunc(r.ctx, func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		if all.latest[name] == r && !r.lostWithSession() {
			delete(all.latest, name)
		}
	})
}

// takeOver makes r the successor of a registration of the same session and ID.
func (r *Registration) takeOver(earlier *Registration) {
	if earlier.Instance().Created == r.instance.Created {
		r.health = earlier.health
		earlier.observe(r.instance)
		return
	}
	earlier.cancel(&Error{Reason: fault.Lost, Message: registeredAgain})
}

// superseded reports whether the instance was removed and its session has registered the ID
// again. The service cannot tell requests for the two apart.
func (r *Registration) superseded() bool {
	own := r.Instance()
	latest := r.client.registrations.get(instanceName{own.Service, own.ID})
	return latest != nil && latest.session == r.session && latest.Instance().Created != own.Created
}

func (r *Registration) lostWithSession() bool {
	return r.ctx.Err() != nil && fault.Is(context.Cause(r.ctx), fault.SessionLost, fault.SessionExpired)
}

// lostWhileDrained reports whether the instance was lost with its session while somebody else
// had drained it.
func (r *Registration) lostWhileDrained(ctx context.Context) bool {
	if !r.lostWithSession() {
		return false
	}
	// The service may still have the instance. If not, the last known status applies; and if the
	// service is unreachable, the registration that follows reports it.
	_ = r.update(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.instance.Status == InstanceDraining && !r.ownDrain
}

// maxFormerSessions is the service's limit on the sessions from which one request takes an instance over.
const maxFormerSessions = 64

// keptLapsed returns the lapsed sessions that the service still has, and reports whether any other
// has ended. It reads only the client's own leases, which needs no permission.
func (c *Client) keptLapsed(ctx context.Context) (kept []int64, ended bool) {
	for _, session := range c.sessions.Lapsed.IDs() {
		switch lease, err := c.GetLease(ctx, LeaseID(session)); {
		case fault.Is(err, fault.LeaseNotFound):
			c.sessions.Lapsed.Remove(session)
			ended = true
		case err == nil && c.sessions.Lapsed.Has(session, lease.Card.Host, lease.Card.PID):
			kept = append(kept, session)
		}
	}
	return kept, ended
}

// registerFunc sends a registration with a new request ID.
type registerFunc func(*conclavev1.RegisterInstanceRequest) (*conclavev1.RegisterInstanceResponse, error)

// replaceLapsed repeats a registration that was rejected with exists, in case a lapsed session owns the instance.
func (c *Client) replaceLapsed(ctx context.Context, req *conclavev1.RegisterInstanceRequest, exists error, send registerFunc) (*conclavev1.RegisterInstanceResponse, error) {
	kept, ended := c.keptLapsed(ctx)
	for req.FormerLeaseIds = range slices.Chunk(kept, maxFormerSessions) {
		res, err := send(req)
		if !fault.Is(err, "INSTANCE_EXISTS") {
			return res, err
		}
	}
	if !ended {
		return nil, exists
	}
	req.FormerLeaseIds = nil
	return send(req)
}
