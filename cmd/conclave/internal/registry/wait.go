package registry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

// registerEvery is how often a user who may not watch the service tries to register again.
const registerEvery = 500 * time.Millisecond

// registerWhenFree registers an instance. While another session has its ID, it waits.
func registerWhenFree(ctx context.Context, a *cli.App, s *conclave.Session, instance conclave.Instance, wait runner.WaitFlags) (*conclave.Registration, error) {
	waiting, cancel := context.WithCancel(ctx)
	if wait.IsSet() {
		waiting, cancel = context.WithTimeout(ctx, wait.Timeout())
	}
	defer cancel()
	defer context.AfterFunc(s.Context(), cancel)()
	mayWatch := true
	for noted := false; ; noted = true {
		var registered *conclave.Registration
		err := a.Call(ctx, func(ctx context.Context, _ *conclave.Client) (err error) {
			registered, err = s.Register(ctx, instance)
			return err
		})
		var taken *conclave.Error
		if !errors.Is(err, conclave.ErrInstanceExists) || !errors.As(err, &taken) {
			return registered, err
		}
		if waiting.Err() != nil {
			return nil, wait.TimeoutError(fmt.Sprintf("instance %q of service %q", instance.ID, instance.Service), taken.Holder)
		}
		if !noted {
			holder := "another session"
			if taken.Holder != nil {
				holder = taken.Holder.String()
			}
			a.Notef("instance %q of %q is registered by %s; waiting for that session to end", instance.ID, instance.Service, holder)
		}
		if !mayWatch {
			pause.For(waiting, registerEvery)
		} else if err := awaitRemoval(waiting, a, instance); errors.Is(err, conclave.ErrPermissionDenied) {
			mayWatch = false
		} else if err != nil && waiting.Err() == nil {
			return nil, err
		}
	}
}

// awaitRemoval waits until an instance is not registered.
func awaitRemoval(ctx context.Context, a *cli.App, instance conclave.Instance) error {
	c, err := a.Dial(ctx)
	if err != nil {
		return err
	}
	registered := false
	for update, err := range c.WatchInstanceChanges(ctx, instance.Service) {
		if err != nil {
			return err
		}
		registered = registered && !update.Snapshot
		for _, change := range update.Changes {
			if change.Instance.ID == instance.ID {
				registered = !change.Removed
			}
		}
		if !registered {
			return nil
		}
	}
	return ctx.Err()
}
