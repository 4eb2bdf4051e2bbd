package auth

import (
	"fmt"
	"testing"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/authpb"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
	"github.com/conclavehq/conclave/test/rig/inprocess"
)

// An interruption between several changes would leave a role that the next attempt takes for another one.
func TestImportAddsARoleInOneChange(t *testing.T) {
	c, ctx := inprocess.Alone(t), t.Context()
	g := NewGuard(c, Config{Log: zerolog.Nop()})
	where, err := c.Namespace(ctx, "")
	testkit.Must(t, err)
	role := &authpb.Role{Name: []byte("app")}
	for i := range 15_000 {
		role.KeyPermission = append(role.KeyPermission, &authpb.Permission{Key: fmt.Appendf(nil, "/services/%d/config", -i)})
	}
	source := etcdauth.State{Roles: []*authpb.Role{role}}
	plan := func() (etcdauth.Plan, uint64) {
		p, err := g.PlanImport(ctx, where, source)
		testkit.Must(t, err)
		return p, g.table.Load().GetRevision()
	}
	first, before := plan()
	_, err = g.Import(ctx, first)
	testkit.Must(t, err)
	if more, err := g.Import(ctx, first); !more || err != nil {
		t.Errorf("an outdated plan must ask for a new one: got %v, %v", more, err)
	}
	again, after := plan()
	if changes := after - before; changes != 1 {
		t.Errorf("the role took %d changes", changes)
	}
	if len(again.Steps)+len(again.Warnings) > 0 {
		t.Errorf("the role differs from its source: %d steps remain, with the warnings %q", len(again.Steps), again.Warnings)
	}
}
