package registry

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// reregisterPause is the pause after a failed attempt to register again.
	reregisterPause = time.Second
	// rejectedPause replaces it after an error that needs an operator. Frequent logins with a wrong
	// password would lock out the right one.
	rejectedPause = 30 * time.Second
)

// registrant owns the session and the registration of an instance.
type registrant struct {
	app      *cli.App
	flags    *registerFlags
	instance conclave.Instance
	checks   []conclave.Check

	// session and registration belong to the goroutine of keepRegistered while that runs.
	session      *conclave.Session
	registration *conclave.Registration
	cancel       context.CancelFunc
	running      sync.WaitGroup
}

// register registers the instance with a status, under a new session if the last one has ended.
func (r *registrant) register(ctx context.Context, status conclave.InstanceStatus, wait runner.WaitFlags) error {
	if r.session == nil || r.session.Context().Err() != nil {
		s, err := r.flags.session.Open(ctx, r.app)
		if err != nil {
			return err
		}
		r.session = s
	}
	instance := r.instance
	if instance.Status = status; instance.Weight == 0 {
		instance.Status = conclave.InstanceStarting // a registration turns the weight 0 into 1
	}
	registration, err := registerWhenFree(ctx, r.app, r.session, instance, wait)
	if err == nil && instance.Weight == 0 {
		restore := []conclave.UpdateOption{conclave.SetWeight(0)}
		if registration.Instance().Status != conclave.InstanceDraining { // an administrator's drain stays
			restore = append(restore, conclave.SetStatus(status))
		}
		err = registration.Update(ctx, restore...)
	}
	if err != nil {
		return err
	}
	r.registration = registration
	for _, check := range r.checks {
		registration.KeepChecked(r.flags.traffic.every, logFailures(r.app, check))
	}
	return nil
}

// keepRegistered registers the instance whenever it has no registration, until stop. It ignores
// the end of ctx, which a forwarded SIGHUP also causes. The returned context ends if another client
// deregisters the instance, unless the flags say to undo that.
func (r *registrant) keepRegistered(ctx context.Context) context.Context {
	wanted, deregistered := context.WithCancelCause(context.WithoutCancel(ctx))
	ctx, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
	r.running.Go(func() {
		if r.registration == nil {
			r.retry(ctx, r.instance.Status, "registered")
		}
		for ctx.Err() == nil {
			lost := r.registration.Context()
			select {
			case <-ctx.Done():
				return
			case <-lost.Done():
				if !r.flags.reregister && !r.flags.background && r.sessionExists(ctx) {
					deregistered(context.Cause(lost))
					return
				}
				r.app.Notef("the registration was lost: %s; registering again", output.OneLine(cli.Message(context.Cause(lost))))
				r.reregister(ctx)
			}
		}
	})
	return wanted
}

// sessionExists reports whether the cluster confirms the session. An instance that has vanished
// together with its session, as in a restore, was not deregistered.
func (r *registrant) sessionExists(ctx context.Context) bool {
	for r.session.Context().Err() == nil {
		err := r.app.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
			_, err := c.RenewLease(ctx, r.session.ID())
			return err
		})
		if err == nil {
			return r.session.Context().Err() == nil
		}
		if !pause.For(ctx, reregisterPause) { // the session's own renewal will end it
			break
		}
	}
	return false
}

// reregister replaces a lost registration with the last known state of its instance.
func (r *registrant) reregister(ctx context.Context) {
	last := r.registration.Instance()
	r.instance.Weight, r.instance.Metadata = last.Weight, last.Metadata
	// The last status avoids a gap until the next check. The SDK restores an administrator's drain.
	status := last.Status
	if status == conclave.InstanceDraining {
		status = r.instance.Status
	}
	r.retry(ctx, status, "registered again")
}

// retry tries until the instance is registered, which it reports with note, or ctx is done.
func (r *registrant) retry(ctx context.Context, status conclave.InstanceStatus, note string) {
	for reported := ""; ; {
		err := r.register(ctx, status, runner.WaitFlags{})
		if err == nil {
			r.app.Notef("%s", note)
		}
		if err == nil || ctx.Err() != nil {
			return
		}
		message := output.OneLine(cli.Message(err))
		kind, wait := message, reregisterPause
		if e, ok := errors.AsType[*conclave.Error](err); ok {
			kind = string(e.Reason) // the message may have changing numbers
		}
		if errors.Is(err, conclave.ErrInvalid) || errors.Is(err, conclave.ErrUnauthenticated) {
			wait = rejectedPause
		}
		if kind != reported || wait == rejectedPause {
			r.app.Warnf("%s; retrying every %s", message, output.FormatDuration(wait))
			reported = kind
		}
		if !pause.For(ctx, wait) {
			return
		}
	}
}

// stop ends keepRegistered, if it runs.
func (r *registrant) stop() {
	if r.cancel != nil {
		r.cancel()
	}
	r.running.Wait()
}

// drain marks the instance as draining. It is not registered again afterwards.
func (r *registrant) drain(ctx context.Context) error {
	if r.stop(); r.registration == nil {
		return errors.New("the instance is not registered yet")
	}
	return r.registration.Drain(ctx)
}

// deregister removes the instance. It never fails, because close also removes it, and reports a failure.
func (r *registrant) deregister(ctx context.Context) error {
	if r.stop(); r.registration != nil && r.session.Context().Err() == nil {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_ = r.registration.Deregister(ctx)
	}
	return nil
}

// close closes the session, which removes the instance.
func (r *registrant) close(ctx context.Context) {
	if r.stop(); r.session != nil {
		runner.CloseSession(ctx, r.app, r.session)
	}
}
