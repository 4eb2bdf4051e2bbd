package snapshot

import (
	"context"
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

// warnOmitted names what a snapshot lacks. A series repeats the warning only when it changes.
func warnOmitted(a *cli.App, s *saving, omitted []string) {
	text := strings.Join(omitted, "; ")
	if text != "" && text != s.warned {
		a.Warnf("the snapshot omits %s. `conclave snapshot save --all` saves everything", text)
	}
	s.warned = text
}
