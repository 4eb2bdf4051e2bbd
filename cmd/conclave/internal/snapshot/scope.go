package snapshot

import (
	"context"
	"errors"
	"strings"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
	conclave "github.com/conclavehq/conclave/sdk"
)

// snapshotScope describes the users and roles that a namespace snapshot contains, and the data that
// it omits.
type snapshotScope struct {
	// auth has users and roles only for the format etcd.
	auth    etcdauth.State
	omitted []string
}

// scopeOf asks for the scope of a snapshot of the client's namespace.
func scopeOf(ctx context.Context, a *cli.App, client *conclave.Client, format string) (snapshotScope, error) {
	ctx, cancel := a.WithTimeout(ctx)
	defer cancel()
	prepared, err := client.PrepareSnapshot(ctx, format)
	scope := snapshotScope{omitted: prepared.Omitted}
	switch {
	case err != nil:
		return scope, err
	case format == formatEtcd:
		scope.auth, err = etcdauth.Encoded(prepared.Auth).Decode()
		return scope, err
	}
	state, err := client.Auth(ctx)
	if state.Enabled {
		scope.auth = etcdauth.Withheld()
	}
	return scope, err
}

// scopeError means that a snapshot of the default namespace would not be a backup of the cluster.
type scopeError struct{ error }

func (e scopeError) Unwrap() error { return e.error }

// requireComplete fails unless a snapshot of the client's namespace has all data of the cluster.
func requireComplete(ctx context.Context, a *cli.App, client *conclave.Client) error {
	ctx, cancel := a.WithTimeout(ctx)
	defer cancel()
	scope, err := client.PrepareSnapshot(ctx, formatAll)
	if errors.Is(err, conclave.ErrPermissionDenied) {
		scope.Omitted, err = []string{"users, roles and any other namespaces"}, nil
	}
	if err == nil && len(scope.Omitted) > 0 {
		return scopeError{cli.UsageErrorf("the snapshot would omit %s: add --all to save everything, or --namespace default to save only that namespace",
			strings.Join(scope.Omitted, "; "))}
	}
	return err
}

// warnOmitted names what a snapshot in the format keys or etcd lacks.
// A series repeats the warning only when it changes.
func warnOmitted(a *cli.App, s *saving, omitted []string) {
	text := strings.Join(omitted, "; ")
	if text != "" && text != s.warned {
		a.Warnf("the snapshot omits %s. `conclave snapshot save --all` saves everything", text)
	}
	s.warned = text
}
