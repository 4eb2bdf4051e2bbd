package dnsname

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestService(t *testing.T) {
	for _, test := range []struct{ service, namespace, want string }{
		{"web", "", "web.service.conclave"},
		{"web", "default", "web.service.conclave"},
		{"service", "eu_1", "service.service.eu_1.conclave"},
		{"Web", "", ""},
		{"a.b", "", ""},
		{"a b/ü", "", ""},
		{"_tcp", "", ""},
		{strings.Repeat("a", 64), "", ""},
		{"web", "a.b", ""},
		{"web", "addr", ""},
	} {
		if got, err := Service(test.service, test.namespace, "conclave"); got != test.want || (err == nil) != (got != "") {
			t.Errorf("%+v: got %q, %v", test, got, err)
		}
	}
}

func TestDomain(t *testing.T) {
	for name, want := range map[string]string{
		"Consul.": "consul", "sd.example.com": "sd.example.com",
		"": "", ".": "", ".conclave": "", "a..b": "", "a b": "", "\u212a": "", strings.Repeat("a", maxDomain+1): "",
	} {
		if got, err := Domain(name); got != want || (err == nil) != (got != "") {
			t.Errorf("Domain(%q) = %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestParseAddress(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.0.7":             "0a000007.addr.c 0",
		"10.0.0.7:80":          "0a000007.addr.c 80",
		"[::ffff:10.0.0.7]:80": "0a000007.addr.c 80",
		"fd00::1":              "fd000000000000000000000000000001.addr.c 0",
		"[fd00::1]:80":         "fd000000000000000000000000000001.addr.c 80",
		"DB.example.com.:5432": "db.example.com 5432",
	} {
		a, err := ParseAddress(text)
		if got := fmt.Sprint(a.Target("c"), " ", a.Port); got != want || err != nil {
			t.Errorf("%q: got %s, %v; want %s", text, got, err, want)
		}
		if ip, ok := ParseTarget(strings.Split(want, ".")[0]); ip != a.IP || ok != (a.Host == "") {
			t.Errorf("%q: the target decodes to %v, %t", text, ip, ok)
		}
	}
	for _, text := range []string{
		"", "db", ":80", "db:http", "db:0", "db:65536", "http://db", "http://10.0.0.7:80", "10.0.0.7:80/x",
		"0.0.0.0:80", "[::]:80", "[fe80::1%eth0]:80", "10.0.0.256:80", "a b:80", "a..b:80", `a\.b:80`,
	} {
		if a, err := ParseAddress(text); err == nil {
			t.Errorf("%q was accepted as %+v", text, a)
		}
	}
}

func TestTags(t *testing.T) {
	got := Tags("eu-1", map[string]string{"tags": "v2, canary,,Blue,a.b,eu-1,v2", "other": "x"})
	if want := []string{"eu-1", "v2", "canary"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	many := ""
	for i := range 2 * maxTags {
		many += fmt.Sprint(i, ",")
	}
	if got := Tags("EU", map[string]string{"tags": many}); len(got) != maxTags {
		t.Errorf("got %d tags, want %d", len(got), maxTags)
	}
}
