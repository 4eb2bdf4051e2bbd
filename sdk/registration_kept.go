package conclave

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// This file keeps the instances of Client.Register registered, in one shared session after another.

// rejectedPause follows an error that needs an operator. Frequent wrong passwords would lock the user out.
const rejectedPause = 30 * time.Second

// RegisterOption configures Client.Register. Options: SetMetadata, SetStatus, SetWeight, WithCheck,
// WithInstanceID, WithZone and any SessionOption.
type RegisterOption interface {
	applyRegister(*registerConfig)
}

type registerConfig struct {
	id, zone string
	update   conclavev1.UpdateInstanceRequest
	checks   []func(*Registration)
	opens    []SessionOption
}

type registerOptionFunc func(*registerConfig)

func (f registerOptionFunc) applyRegister(cfg *registerConfig) { f(cfg) }
func (f updateOptionFunc) applyRegister(cfg *registerConfig)   { f(&cfg.update) }

// WithInstanceID sets the ID of an instance. Default: the host name and a random suffix.
func WithInstanceID(id string) RegisterOption {
	return registerOptionFunc(func(cfg *registerConfig) { cfg.id = id })
}

// WithZone sets the zone of an instance. By default it has none.
func WithZone(zone string) RegisterOption {
	return registerOptionFunc(func(cfg *registerConfig) { cfg.zone = zone })
}

// WithCheck adds a health check; see Registration.KeepChecked. The instance then begins as
// InstanceStarting, unless SetStatus is given.
func WithCheck(every time.Duration, check Check) RegisterOption {
	return registerOptionFunc(func(cfg *registerConfig) {
		cfg.checks = append(cfg.checks, func(r *Registration) { r.KeepChecked(every, check) })
	})
}

// keeper is the further state of a Registration from Client.Register.
type keeper struct {
	name  instanceName
	opens []SessionOption
	// unuse is that of the current session, and tried the session of the latest attempt. They belong to the goroutine that registers.
	unuse func()
	tried *Session
	// ended is closed when the instance is no longer kept. left is then the error of its removal.
	ended chan struct{}
	left  error
}

// Register registers an instance of a service, such as "10.0.0.7:80" of "web". It stays until it is
// deregistered or the client is closed, and at most for the TTL after the process dies. After an outage, the
// client registers it again in its last state.
//
// While another process or registration has the ID, Register waits. ctx applies only to this call.
func (c *Client) Register(ctx context.Context, service, address string, opts ...RegisterOption) (*Registration, error) {
	var cfg registerConfig
	for _, opt := range opts {
		opt.applyRegister(&cfg)
	}
	if cfg.id == "" {
		host, _ := os.Hostname() // the suffix is enough
		cfg.id = host + "-" + strings.ToLower(rand.Text()[:8])
	}
	r := &Registration{
		client: c, health: &health{}, updating: make(chan struct{}, 1),
		keeper: &keeper{name: instanceName{service, cfg.id}, opens: cfg.opens, unuse: func() {}, ended: make(chan struct{})},
		instance: Instance{
			Service: service, ID: cfg.id, Address: address, Zone: cfg.zone, Metadata: cfg.update.GetMetadata(),
			Weight: int(*cmp.Or(cfg.update.Weight, new(uint32(1)))), Status: InstanceStatus(cfg.update.GetStatus()),
		},
	}
	if r.instance.Status == 0 && len(cfg.checks) > 0 {
		r.instance.Status = InstanceStarting
	}
	if err := r.begin(ctx); err != nil {
		return nil, withOp(err, "register %s of service %q", cfg.id, service)
	}
	for _, start := range cfg.checks {
		start(r)
	}
	return r, nil
}

// begin makes the first registration, and starts to keep it.
func (r *Registration) begin(ctx context.Context) error {
	for { // a shared session would replace the instance of another registration
		other, taken := r.client.keptInstances.LoadOrStore(r.keeper.name, r)
		if !taken {
			break
		}
		r.warnOfWait("another registration of this client has it")
		select {
		case <-other.(*Registration).keeper.ended:
		case <-ctx.Done():
			return call.ContextError(ctx)
		}
	}
	r.ctx, r.cancel = context.WithCancelCause(r.client.calls.Ctx)
	err := r.place(ctx)
	for failures := (call.Backoff{}); errors.Is(err, ErrSessionLost) && pause.For(ctx, failures.Next(0)); {
		err = r.place(ctx)
	}
	if err == nil && !r.client.calls.Start(r.keep) {
		err = errClientClosed
	}
	if err != nil {
		r.cancel(err)
		r.finish()
	}
	return err
}

func (r *Registration) warnOfWait(why any) {
	name := r.keeper.name
	r.client.calls.Warnings.Warn("conclave: waiting for the ID of an instance", "service", name.service, "instance", name.id, "error", why)
}

func (r *Registration) finish() {
	r.keeper.unuse()
	r.client.keptInstances.Delete(r.keeper.name)
	close(r.keeper.ended)
}

// place registers the instance in a shared session, and waits while another session has its ID.
func (r *Registration) place(ctx context.Context) error {
	_, err := inSession(ctx, r.client, nil, r.keeper.opens, func(s *Session) (none struct{}, _ error) {
		for first := true; ; first = false {
			err := r.placeIn(ctx, s)
			if !errors.Is(err, ErrInstanceExists) {
				return none, err
			}
			if first {
				r.warnOfWait(err)
			}
			if pause.Unless(ctx, s.lease.Ctx.Done(), s.TTL()/3); ctx.Err() != nil {
				return none, fault.Ended(call.ContextError(ctx), err)
			}
		}
	})
	return err
}

// placeIn makes one attempt. A failed one leaves no instance in the session.
func (r *Registration) placeIn(ctx context.Context, s *Session) error {
	r.keeper.tried = s
	r.mu.Lock()
	wanted := r.instance
	if r.ownDrain {
		wanted.Status = InstanceDraining
	}
	r.mu.Unlock()
	first := wanted
	if wanted.Weight == 0 {
		first.Status = InstanceStarting // a registration turns that weight into 1
	}
	now, err := s.register(ctx, first, func(req *conclavev1.RegisterInstanceRequest) (*conclavev1.RegisterInstanceResponse, error) {
		return grant.Request[*conclavev1.RegisterInstanceRequest, *conclavev1.RegisterInstanceResponse]{
			Session: s.lease, Name: wanted.ID, Method: procedures.RegisterInstance, Req: req, IDField: &req.RequestId, Queues: []grant.QueueKey{r.queueKey()},
			Revert: func(ctx context.Context) error { return r.remove(ctx, s) },
		}.Do(ctx)
	})
	if err == nil && wanted.Weight == 0 {
		restore := []UpdateOption{SetWeight(0), SetStatus(cmp.Or(wanted.Status, InstanceServing))}
		if now, err = r.client.updateInstance(ctx, wanted.Service, wanted.ID, s.id, restore); err != nil {
			_ = r.remove(ctx, s) // it is retried, or the session is given up
		}
	}
	if err != nil {
		return err
	}
	r.keeper.unuse()
	r.keeper.unuse = s.use()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.session, r.instance = s, now
	return nil
}

func (r *Registration) queueKey() grant.QueueKey {
	return grant.QueueKey{Name: fmt.Sprintf("instance %s of service %s", r.keeper.name.id, r.keeper.name.service)}
}

// remove deregisters the instance from a session. If that is rejected, the session is given up.
func (r *Registration) remove(ctx context.Context, s *Session) error {
	return s.lease.Release(ctx, func(ctx context.Context, id *call.RequestID) error {
		req := &conclavev1.DeregisterInstanceRequest{
			Namespace: r.client.namespaceAddress(), Service: r.keeper.name.service, Id: r.keeper.name.id, LeaseId: int64(s.id),
		}
		if _, err := call.MutateAs(ctx, r.client.calls, id, procedures.DeregisterInstance, req, &req.RequestId); !isRemoved(err) {
			return err
		}
		return nil
	}, r.queueKey())
}

// keep follows the instance, and registers it again after its session has ended.
func (r *Registration) keep() {
	defer r.finish()
	for failures := (call.Backoff{}); r.ctx.Err() == nil; {
		r.follow(r.owner())
		if r.ctx.Err() != nil {
			break
		}
		switch err := r.place(r.ctx); {
		case err == nil:
			failures.Reset()
		case errors.Is(err, ErrClosed):
			r.cancel(err)
		case r.ctx.Err() == nil:
			r.client.calls.Warnings.Warn("conclave: cannot register an instance again; retrying", "service", r.keeper.name.service, "instance", r.keeper.name.id, "error", err)
			if fault.Is(err, fault.Invalid, fault.Unauthenticated) {
				pause.For(r.ctx, rejectedPause)
			}
			pause.For(r.ctx, failures.Next(0))
		}
	}
	tried := r.keeper.tried.lease
	tried.Queues.Await(tried.Ctx, r.queueKey()) // an interrupted attempt is being undone
	if s := r.owner(); errors.Is(context.Cause(r.ctx), ErrReleased) {
		if err := r.remove(s.lease.Ctx, s); s.lease.Err() == nil || fault.From(err).Denied() { // otherwise it ends with the session
			r.keeper.left = err
		}
	}
}

// follow learns of the changes by others, until the registration or its session ends.
func (r *Registration) follow(s *Session) {
	s.lease.InstancesDigest() // so that the next renewal has one
	for seen := uint64(0); s.lease.Err() == nil && pause.Unless(r.ctx, s.lease.Ctx.Done(), s.TTL()/3); {
		if digest := s.lease.InstancesDigest(); (digest == 0 || digest != seen) && r.refresh(s) {
			seen = digest
		}
	}
}

// refresh reads the instance, and reports whether that has succeeded. An empty update needs no permission to read.
func (r *Registration) refresh(s *Session) bool {
	if err := r.update(r.ctx); !isRemoved(err) {
		return err == nil
	}
	if _, err := r.client.GetLease(r.ctx, s.id); err == nil {
		r.cancel(&Error{Reason: fault.Lost, Message: "another client deregistered it"})
	} else {
		s.lease.Keeper.Check() // it may have ended with its session
	}
	return false
}

// updateKept is Update, which waits for the next registration during an outage.
func (r *Registration) updateKept(ctx context.Context, opts []UpdateOption) error {
	for {
		s := r.owner()
		err := r.exclusively(ctx, func() error { return r.update(ctx, opts...) })
		if isRemoved(err) || fault.Is(err, fault.LeaseNotFound, fault.SessionLost) {
			s.lease.Probe(ctx)
		}
		if err == nil || s.lease.Err() == nil || !pause.Unless(ctx, r.ctx.Done(), grant.UndoPause) {
			return err
		}
	}
}

// deregisterKept waits until keep has removed the instance.
func (r *Registration) deregisterKept(ctx context.Context) error {
	ctx, stop := grant.Outliving(ctx)
	defer stop()
	var err error
	select {
	case <-r.keeper.ended:
		err = r.keeper.left
	case <-ctx.Done():
		err = call.ContextError(ctx)
	}
	return withOp(err, "deregister %s of service %q", r.keeper.name.id, r.keeper.name.service)
}
