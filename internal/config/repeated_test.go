package config

import (
	"strings"
	"testing"
)

func TestRepeatedFlags(t *testing.T) {
	const a, b = "name=a,audience=x,url=https://a.test", "name=b,audience=x,url=https://b.test"
	for _, c := range []struct {
		first, second, want string
		warns               bool
	}{
		{a, b, a + "," + b, false},
		{a, a, a, false},
		{a, a + "/new", a + "/new", true},
		{"invalid", b, b, true},
		{a, "", "", true},
	} {
		s, err := load(t, nil, "--auth-issuers", c.first, "--auth-issuers", c.second)
		if err != nil || s.Auth.AuthIssuers != c.want || len(s.Warnings) > 0 != c.warns {
			t.Errorf("%q and %q: %q, %q, %v", c.first, c.second, s.Auth.AuthIssuers, s.Warnings, err)
		}
	}
	s, err := load(t, nil, "--host-whitelist", "a", "--host-whitelist", "b")
	if err != nil || s.HostWhitelist != "b" || !strings.Contains(strings.Join(s.Warnings, ""), "--host-whitelist is repeated") {
		t.Errorf("%q, %q, %v", s.HostWhitelist, s.Warnings, err)
	}
}
