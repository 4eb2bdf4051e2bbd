package auth

import (
	"context"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/test/rig/inprocess"
)

// Guarantee S8: the rejection and the status name a namespace only to those who may know it.
func TestMemoryUseHidesNamespaces(t *testing.T) {
	c := inprocess.Alone(t)
	g := NewGuard(c, Config{Log: zerolog.Nop()})
	use := &peerv1.MemoryUse{NamespaceId: 7, Namespace: "secret", Kind: "jobs", Bytes: 1}
	check := func(ctx context.Context, who string, sees bool) {
		t.Helper()
		outcome := api.Outcome{Err: &api.MemoryError{Node: "a", Most: use}}
		(&proposal{guard: g, ctx: ctx, cmds: []*logv1.Command{{}}, decided: func(o []api.Outcome) { outcome = o[0] }}).deliver([]api.Outcome{outcome})
		status := g.StatusFor(ctx, cluster.Status{MostMemory: map[string]*peerv1.MemoryUse{"a": use}})
		for _, text := range []string{outcome.Err.Error(), cluster.MemoryAdvice(status.MostMemory["a"])} {
			if strings.Contains(text, "secret") != sees || !strings.Contains(text, "unfinished jobs") {
				t.Errorf("%s gets: %s", who, text)
			}
		}
	}
	as := func(name string) context.Context {
		return with(t.Context(), &caller{login: func(t *table) *user { return t.named(name) }})
	}
	check(t.Context(), "anyone, without authentication", true)
	enable(t, c)
	testkit.Must(t, c.Tables().ChangeRights(t.Context(), &logv1.Command{Body: &logv1.Command_AddUser{AddUser: &logv1.AddUser{Name: "ada"}}}))
	testkit.Value(g.latest(t.Context()))(t)
	check(as("root"), "root", true)
	check(as("ada"), "a user without a role", false)
	check(t.Context(), "an anonymous caller", false)
}
