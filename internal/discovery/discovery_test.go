package discovery

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/testtier"
)

// memory is a registry in memory. Others have registered before.
type memory struct {
	wanted string
	all    []member
	fails  int
}

func (m *memory) size(context.Context) (string, error) {
	if m.fails > 0 {
		m.fails--
		return "", errors.New("not yet")
	}
	return m.wanted, nil
}

func (m *memory) register(_ context.Context, _, entry string) error {
	m.all = append(m.all, member{entry, int64(len(m.all))})
	return nil
}

func (m *memory) members(context.Context) ([]member, error) { return m.all, nil }

func TestRegister(t *testing.T) {
	testtier.Slow(t)
	two := []member{{"c=u3", 3}, {"b=u2", 2}}
	for name, c := range map[string]struct {
		registry *memory
		want     string
		fails    string
	}{
		"the last one":    {&memory{wanted: "3", all: []member{{"b=u2", -2}, {"c=u3", -1}}, fails: 1}, "b=u2,c=u3,a=u1", ""},
		"again":           {&memory{wanted: "1", all: []member{{"a=u1", 1}}}, "a=u1", ""},
		"too late":        {&memory{wanted: "2", all: two}, "", "has all of its 2 nodes"},
		"a size of words": {&memory{wanted: "many"}, "", "no number"},
		"nobody else":     {&memory{wanted: "2"}, "", "deadline"},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		got, err := register(ctx, c.registry, "a", "u1", func(int, int) {})
		cancel()
		if got != c.want || (err == nil) != (c.fails == "") || err != nil && !strings.Contains(err.Error(), c.fails) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

func TestByDNS(t *testing.T) {
	lookup := func(_ context.Context, service, _, name string) (string, []*net.SRV, error) {
		if name == "example.com" && service == "etcd-server-a" {
			return "", []*net.SRV{{Target: "n2.example.com.", Port: 2380}, {Target: "n1.example.com.", Port: 2380}}, nil
		}
		return "", nil, errors.New("no such host")
	}
	got, err := ByDNS(t.Context(), lookup, "example.com", "a")
	if want := "n1.example.com=http://n1.example.com:2380,n2.example.com=http://n2.example.com:2380"; got != want || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := ByDNS(t.Context(), lookup, "example.com", ""); err == nil || !strings.Contains(err.Error(), "no SRV records") {
		t.Errorf("without records: %v", err)
	}
}
