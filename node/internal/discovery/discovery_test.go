package discovery

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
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
	m.all = append(m.all, member{entry, int64(len(m.all)), "key"})
	return nil
}

func (m *memory) members(context.Context) ([]member, error) { return m.all, nil }

func TestRegister(t *testing.T) {
	testtier.Slow(t)
	two := []member{{"c=u3", 3, "c"}, {"b=u2", 2, "b"}}
	for name, c := range map[string]struct {
		registry *memory
		want     string
		fails    string
	}{
		"the last one":    {&memory{wanted: "3", all: []member{{"b=u2", -2, "b"}, {"c=u3", -1, "c"}}, fails: 1}, "b=u2,c=u3,a=u1", ""},
		"again":           {&memory{wanted: "1", all: []member{{"a=u1", 1, "a"}}}, "a=u1", ""},
		"another URL":     {&memory{wanted: "3", all: []member{{"a=u9", 1, "k1"}}}, "", "a=u9 is already registered"},
		"another name":    {&memory{wanted: "3", all: []member{{"z=u1", 1, "k1"}}}, "", "delete the key k1"},
		"too late":        {&memory{wanted: "2", all: two}, "", "has all of its 2 nodes"},
		"a size of words": {&memory{wanted: "many"}, "", "not a number"},
		"nobody else":     {&memory{wanted: "2"}, "", "deadline"},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		got, err := register(ctx, c.registry, Node{Name: "a", PeerURL: "u1"})
		cancel()
		if got != c.want || (err == nil) != (c.fails == "") || err != nil && !strings.Contains(err.Error(), c.fails) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}

// zone has two nodes below example.com, with the suffix "a".
type zone struct{}

func (zone) LookupSRV(_ context.Context, service, _, name string) (string, []*net.SRV, error) {
	if name == "example.com" && service == "etcd-server-a" {
		return "", []*net.SRV{{Target: "n2.example.com.", Port: 2380}, {Target: "n1.example.com.", Port: 2380}}, nil
	}
	return "", nil, errors.New("no such host")
}

func (zone) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	ip, err := netip.ParseAddr(strings.NewReplacer("n", "10.0.0.", ".example.com", "").Replace(host))
	return []netip.Addr{ip}, err
}

func TestByDNS(t *testing.T) {
	const listed = "http://n2.example.com:2380"
	for _, own := range []string{listed, "http://10.0.0.2:2380"} {
		cluster, name, url, err := ByDNS(t.Context(), zone{}, "example.com", "a", own)
		if cluster != "n1.example.com=http://n1.example.com:2380,n2.example.com="+listed || name != "n2.example.com" || url != listed || err != nil {
			t.Errorf("%s: %q, %q, %q, %v", own, cluster, name, url, err)
		}
		if got := ListedURL(t.Context(), zone{}, name, own); got != listed {
			t.Errorf("%s at a restart: %s", own, got)
		}
	}
	for _, own := range []string{"http://10.0.0.3:2380", "http://10.0.0.2:2381", "https://10.0.0.2:2380"} {
		if _, _, _, err := ByDNS(t.Context(), zone{}, "example.com", "a", own); err == nil || !strings.Contains(err.Error(), "none of them resolves") {
			t.Errorf("%s: %v", own, err)
		}
	}
	if _, _, _, err := ByDNS(t.Context(), zone{}, "example.com", "", listed); err == nil || !strings.Contains(err.Error(), "no SRV records") {
		t.Errorf("without records: %v", err)
	}
}
