package dns

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/rpc/auth"
)

// userCheckInterval is how often the server checks that its user exists.
const userCheckInterval = time.Second

// Access returns a user's permissions for the data that has been read from a shard.
type Access func(ctx context.Context, user string, shard uint64) (Viewer, error)

// Viewer has the methods of auth.Viewer that the server needs.
type Viewer interface {
	Reads(namespace uint32, thing logv1.Thing, name string) bool
	Permissions() auth.Permissions
}

// GuardedBy returns the Access that a guard decides.
func GuardedBy(g *auth.Guard) Access {
	return func(ctx context.Context, user string, shard uint64) (Viewer, error) {
		return g.ViewerNamed(ctx, user, shard)
	}
}

// authorize returns errNoName if the user may not read a resource, by permissions that are as
// new as a shard requires.
func (s *source) authorize(ctx context.Context, ns api.Namespace, shard uint64, thing logv1.Thing, name string) error {
	viewer, err := s.access(ctx, s.cfg.User, shard)
	if err == nil && !viewer.Reads(ns.ID, thing, name) {
		return errNoName
	}
	return err
}

// watchUser logs a warning whenever the user settings start to differ from what the operator probably
// intends, which responses do not show. It returns when ctx is done.
func (s *source) watchUser(ctx context.Context) {
	for last := ""; pause.For(ctx, userCheckInterval); {
		if _, confirmed := s.freshness.age(); !confirmed && s.cluster.Healthy() == nil {
			continue // the node is catching up
		}
		viewer, err := s.access(ctx, s.cfg.User, api.SystemShard)
		if err != nil {
			continue // queries report it
		}
		problem := userProblem(s.cfg.User, viewer.Permissions())
		if problem != "" && problem != last {
			s.cfg.Log.Warn().Str("dns_user", s.cfg.User).Msg(problem)
		}
		last = problem
	}
}

func userProblem(user string, p auth.Permissions) string {
	switch {
	case !p.Enabled && user != "":
		return "DNS publishes all services and elections: --dns-user has no effect until authentication is enabled"
	case !p.Enabled:
		return ""
	case user == "":
		return "DNS publishes nothing: authentication is enabled, and --dns-user is not set"
	case p.User == "":
		return "DNS publishes nothing: the user in --dns-user does not exist"
	case !p.Root && len(p.Granted) == 0:
		return "DNS publishes nothing: the user in --dns-user has no permissions"
	}
	return ""
}
