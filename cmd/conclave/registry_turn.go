package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

// registerEvery is how often a user who may not watch the service tries to register again.
const registerEvery = 500 * time.Millisecond

// registerInTurn registers an instance. While another session has its ID, it waits.
func (a *app) registerInTurn(ctx context.Context, s *conclave.Session, instance conclave.Instance, wait waitFlag) (*conclave.Registration, error) {
	waiting, cancel := context.WithCancel(ctx)
	if wait.given {
		waiting, cancel = context.WithTimeout(ctx, wait.bound)
	}
	defer cancel()
	defer context.AfterFunc(s.Context(), cancel)()
	mayWatch := true
	for noted := false; ; noted = true {
		var registered *conclave.Registration
		err := a.call(ctx, func(ctx context.Context, _ *conclave.Client) (err error) {
			registered, err = s.Register(ctx, instance)
			return err
		})
		var taken *conclave.Error
		if !errors.Is(err, conclave.ErrInstanceExists) || !errors.As(err, &taken) {
			return registered, err
		}
		if waiting.Err() != nil {
			return nil, wait.over(fmt.Sprintf("instance %q of service %q", instance.ID, instance.Service), taken.Holder)
		}
		if !noted {
			holder := "another session"
			if taken.Holder != nil {
				holder = taken.Holder.String()
			}
			a.note("instance %q of %q is registered by %s; waiting until that session ends", instance.ID, instance.Service, holder)
		}
		if !mayWatch {
			pause.For(waiting, registerEvery)
		} else if err := a.awaitRemoval(waiting, instance); errors.Is(err, conclave.ErrPermissionDenied) {
			mayWatch = false
		} else if err != nil && waiting.Err() == nil {
			return nil, err
		}
	}
}

// awaitRemoval waits until an instance is not registered.
func (a *app) awaitRemoval(ctx context.Context, instance conclave.Instance) error {
	c, err := a.dial(ctx)
	if err != nil {
		return err
	}
	for update, err := range c.WatchInstances(ctx, instance.Service) {
		if err != nil {
			return err
		}
		registered := false
		for _, i := range update.Instances {
			registered = registered || i.ID == instance.ID
		}
		if !registered {
			return nil
		}
	}
	return ctx.Err()
}
