package servertest

import (
	"context"
	"errors"
	"testing"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/internal/fencing"
)

func TestFencingDescribesHoldsAndTerms(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	hold, err := s.Mutex("m", conclave.Upgradable()).Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if g, ok := fencing.Of(hold); !ok || g.Exclusive {
		t.Errorf("a shared hold is described as %+v", g)
	}
	if err := hold.Upgrade(t.Context()); err != nil {
		t.Fatal(err)
	}
	g, _ := fencing.Of(hold)
	if !g.Exclusive || g.Kind != "mutex" || g.Name != "m" || g.Token != int64(hold.Token()) || g.TTL != s.TTL() {
		t.Errorf("an upgraded hold is described as %+v", g)
	}
	if err := g.Verify(t.Context()); err != nil {
		t.Errorf("verifying a current hold: %v", err)
	}
	if err := c.ReleaseHold(t.Context(), hold.Ref()); err != nil {
		t.Fatal(err)
	}
	if err := g.Verify(t.Context()); !errors.Is(err, conclave.ErrLost) {
		t.Errorf("verifying a lost hold: %v", err)
	}
	term, err := s.Election("e").Campaign(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	if g, _ := fencing.Of(term); !g.Exclusive || g.Kind != "election" || g.Token != int64(term.Number()) {
		t.Errorf("a term is described as %+v", g)
	}
}

func TestNamespaceOfAHoldHasOneSpelling(t *testing.T) {
	admin := dial(t)
	if _, err := admin.CreateNamespace(t.Context(), "spelling"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = admin.DeleteNamespace(context.Background(), "spelling") })
	all, err := admin.Namespaces(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"": "default"}
	for _, n := range all {
		switch n.Name {
		case "default":
			want[n.Name], want[n.Address()] = "default", "default"
		case "spelling":
			want[n.Name], want[n.Address()] = n.Address(), n.Address()
		}
	}
	for given, address := range want {
		s := open(t, reading(dial(t, conclave.WithNamespace(given))))
		hold, err := s.Mutex("spelling/" + given).Lock(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := hold.Namespace(); got != address {
			t.Errorf("WithNamespace(%q): Namespace() = %q, want %q", given, got, address)
		}
	}
}
