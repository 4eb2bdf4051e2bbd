package rights

import (
	"context"
	"net/http"
	"strings"
	"testing"
)

// The v2 API looks at the directories on the way to a path, so it needs to read these: for
// /b/a all keys from "/b" on that begin with it and a slash.
func TestV2(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	const directory = `{"thing":"key","range":{"from":"L2I=","to":"L2Iw"},"rights":`
	type caller struct {
		name, token   string
		reads, writes bool
	}
	callers := []caller{
		{name: "nobody"},
		{name: "a forged token", token: "AQEA.AAAA"},
		{name: "no rights", token: s.user("no rights")},
		{name: "another directory", token: s.user("another directory", `{"thing":"key","range":{"from":"L2M=","to":"L2Mw"},"rights":["admin"]}`)},
		{name: "one file", token: s.user("one file", `{"thing":"key","name":"/b/a","rights":["admin"]}`)},
		{name: "another thing", token: s.user("another thing", `{"thing":"mutex","rights":["admin"]}`)},
		{name: "elsewhere", token: s.user("elsewhere", `{"thing":"cluster","rights":["admin"]}`)},
		{name: "writes", token: s.user("writes", directory+`["write"]}`)},
		{name: "reads", token: s.user("reads", directory+`["read"]}`), reads: true},
		{name: "both", token: s.user("both", directory+`["read","write"]}`), reads: true, writes: true},
		{name: "keys", token: s.user("keys", `{"thing":"key","rights":["admin"]}`), reads: true, writes: true},
		{name: "root", token: s.root, reads: true, writes: true},
	}
	for _, test := range []struct {
		method, path, form string
		writes             bool
	}{
		{"GET", "/b/a", "", false},
		{"GET", "/b/a?quorum=true", "", false},
		{"GET", "/b?recursive=true", "", false},
		{"GET", "/b/a?wait=true&waitIndex=$index", "", false},
		{"GET", "/b?wait=true&recursive=true&waitIndex=$index", "", false},
		{"PUT", "/b/a", "value=secret", true},
		{"PUT", "/b/a", "value=secret&ttl=3600", true},
		{"PUT", "/b/a", "value=secret&prevExist=true", true},
		{"PUT", "/b/a?prevValue=secret", "value=secret", true},
		{"POST", "/b", "value=secret", true},
		{"DELETE", "/b/a", "", true},
		{"DELETE", "/b?recursive=true", "", true},
	} {
		for _, c := range callers {
			index := s.must("KVService/Put", `{"key":"/b/a","value":{"text":"secret"}}`).text("revision")
			before := s.applied()
			status, body := s.v2(c.token, test.method, "/v2/keys"+strings.ReplaceAll(test.path, "$index", index), test.form)
			if c.reads && (c.writes || !test.writes) {
				if status/100 != 2 || !strings.Contains(body, `"action"`) {
					t.Errorf("%s %s %s by %s: %d %s", test.method, test.path, test.form, c.name, status, body)
				}
				continue
			}
			if status != http.StatusUnauthorized || strings.Contains(body, "secret") {
				t.Errorf("%s %s %s by %s: %d %s, want it to be refused", test.method, test.path, test.form, c.name, status, body)
			}
			if now := s.must("KVService/Get", `{"key":"/b/a"}`); !strings.Contains(now.body, `"modRevision":"`+index+`"`) {
				t.Errorf("%s %s %s by %s: refused, but changed the key to %s (from %s to %s)", test.method, test.path, test.form, c.name, now.body, before, s.applied())
			}
		}
	}
	if status, body := s.v2("", "GET", "/v2/auth/enable", ""); status != http.StatusOK || !strings.Contains(body, "true") {
		t.Errorf("whether there are users: %d %s", status, body)
	}
	for _, path := range []string{"/v2/members", "/v2/members/leader", "/v2/machines", "/v2/stats/self"} {
		for _, c := range callers[:3] {
			status, body := s.v2(c.token, "GET", path, "")
			if known := c.name == "no rights"; (status == http.StatusOK) != known {
				t.Errorf("%s by %s: %d %s", path, c.name, status, body)
			}
		}
	}
}

// v2 makes a call of etcd's v2 API.
func (s *site) v2(token, method, path, form string) (status int, body string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, s.url+path, strings.NewReader(form))
	if err != nil {
		s.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := s.http.Do(req)
	if err != nil {
		s.t.Fatal(err)
	}
	return res.StatusCode, read(s.t, res)
}
