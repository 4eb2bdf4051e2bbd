package conclave

import (
	"context"
	"sync"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Registration is an instance registered by this session.
type Registration struct {
	session  *Session
	watching sync.Once
	ctx      context.Context
	cancel   context.CancelCauseFunc

	mu       sync.Mutex // protects instance
	instance Instance
}

func newRegistration(s *Session, instance Instance) *Registration {
	ctx, cancel := context.WithCancelCause(s.ctx)
	return &Registration{
		session:  s,
		ctx:      &liveContext{ctx, func() { s.deadline.passed() }},
		cancel:   cancel,
		instance: instance,
	}
}

// Instance returns the instance as of the last change through r.
func (r *Registration) Instance() Instance {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.instance
}

// Context is done when the instance is deregistered, by anybody, or the session
// ends; context.Cause returns the reason. The first call opens a stream to watch
// for that. Without read permission for the service, it checks once per renewal
// interval instead.
func (r *Registration) Context() context.Context {
	r.watching.Do(func() {
		if !r.session.start(r.watch) {
			r.cancel(r.session.err())
		}
	})
	return r.ctx
}

// Update changes the instance. It fails with ErrInstanceNotFound if the instance
// is gone.
func (r *Registration) Update(ctx context.Context, opts ...UpdateOption) error {
	was := r.Instance()
	updated, err := r.session.client.updateInstance(ctx, was.Service, was.ID, r.session.id, opts)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.instance = updated
	return nil
}

// Drain sets the status to InstanceDraining: clients should start nothing new with the
// instance.
func (r *Registration) Drain(ctx context.Context) error {
	return r.Update(ctx, SetStatus(InstanceDraining))
}

// Deregister cancels the registration's context and removes the instance.
// Removing a missing instance is not an error.
func (r *Registration) Deregister(ctx context.Context) error {
	r.cancel(&Error{Reason: reasonReleased, Message: "the instance is deregistered"})
	was := r.Instance()
	err := r.session.client.deregisterInstance(ctx, was.Service, was.ID, r.session.id)
	if isReason(err, "INSTANCE_NOT_FOUND") {
		return nil
	}
	return err
}

// watch cancels the context when the instance is removed or replaced.
func (r *Registration) watch() {
	own := r.Instance()
	open := func() *conclavev1.WatchInstancesRequest {
		return &conclavev1.WatchInstancesRequest{Namespace: r.session.client.namespaceAddress(), Service: own.Service}
	}
	for failures := (backoff{}); r.ctx.Err() == nil; pause.For(r.ctx, failures.next(0)) {
		err := follow(r.ctx, r.session.client, (*services).WatchInstances, open, func(res *conclavev1.WatchInstancesResponse) bool {
			failures.reset()
			if cause := r.lossIn(res, own); cause != nil {
				r.cancel(cause)
				return false
			}
			return true
		})
		if isReason(err, reasonPermissionDenied) {
			err = r.poll(own)
		}
		if err != nil && r.ctx.Err() == nil {
			r.session.client.log.Warn("registry: watching an instance failed", "service", own.Service, "instance", own.ID, "error", err)
		}
	}
}

// poll replaces the stream for a user who may only write the service. An empty update changes
// nothing, and fails unless the session still has the instance.
func (r *Registration) poll(own Instance) error {
	for pause.For(r.ctx, r.session.ttl/3) {
		now, err := r.session.client.updateInstance(r.ctx, own.Service, own.ID, r.session.id, nil)
		switch {
		case isReason(err, "INSTANCE_NOT_FOUND", "INSTANCE_EXISTS"), err == nil && now.Created != own.Created:
			r.cancel(&Error{Reason: reasonLost, Message: "somebody deregistered it"})
		case err != nil:
			return err
		}
	}
	return nil
}

// lossIn returns the loss of the instance, or nil if res shows none.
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
				return &Error{Reason: reasonLost, Message: "somebody deregistered it, and it has been registered again"}
			}
			return nil
		case Revision(now.GetCreateRevision()) != own.Created:
			return nil // an earlier registration
		case change.GetCause() == "deregistered":
			return &Error{Reason: reasonLost, Message: "somebody deregistered it"}
		}
		r.session.keeper.check() // the session has ended, too, and is about to learn of it
		return nil
	}
	if res.GetSnapshot() {
		return &Error{Reason: reasonLost, Message: "somebody deregistered it"}
	}
	return nil
}
