package rpc

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// A page of another site changes nothing, and a site whose name leads here reads nothing.
// Programs are not affected.
func TestPagesOfOtherSites(t *testing.T) {
	answer := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) })
	open := browsers{hosts: []string{"n1.example"}}.guard(answer)
	closed := browsers{answered: []string{"n1.example"}}.guard(answer)
	friends := browsers{origins: []string{"https://app.example"}}.guard(answer)
	all := browsers{origins: []string{"*"}}.guard(answer)
	for _, test := range []struct {
		name, method, host string
		header             map[string]string
		to                 http.Handler
		want               int
	}{
		{"a program", "POST", "anything.example:7400", nil, open, 200},
		{"a page of the node", "POST", "127.0.0.1:7400", map[string]string{"Sec-Fetch-Site": "same-origin"}, open, 200},
		{"a page by its name", "POST", "n1.example:7400", map[string]string{"Sec-Fetch-Site": "same-origin"}, open, 200},
		{"a page of another site", "POST", "127.0.0.1:7400", map[string]string{"Sec-Fetch-Site": "cross-site", "Origin": "http://other.example"}, open, 403},
		{"an older browser", "POST", "[::1]:7400", map[string]string{"Origin": "http://other.example"}, open, 403},
		{"a name that leads here", "GET", "other.example:7400", map[string]string{"Sec-Fetch-Site": "same-origin"}, open, 421},
		{"a program, another name", "POST", "other.example:7400", nil, closed, 421},
		{"a program, the name", "POST", "n1.example:7400", nil, closed, 200},
		{"a page of a friend", "POST", "127.0.0.1:7400", map[string]string{"Sec-Fetch-Site": "cross-site", "Origin": "https://app.example"}, friends, 200},
		{"a friend asks before", "OPTIONS", "127.0.0.1:7400", map[string]string{"Origin": "https://app.example", "Access-Control-Request-Method": "POST"}, friends, 204},
		{"a page of nobody's friend", "POST", "127.0.0.1:7400", map[string]string{"Sec-Fetch-Site": "cross-site", "Origin": "https://other.example"}, friends, 403},
		{"any page", "POST", "127.0.0.1:7400", map[string]string{"Sec-Fetch-Site": "cross-site", "Origin": "https://other.example"}, all, 200},
		{"a GET that claims to be gRPC", "GET", "other.example:7400", map[string]string{"Content-Type": "application/grpc"}, closed, 421},
		{"gRPC", "POST", "other.example:7400", map[string]string{"Content-Type": "application/grpc"}, closed, 200},
	} {
		r := httptest.NewRequestWithContext(t.Context(), test.method, "/v3/kv/put", nil)
		r.Host = test.host
		for name, value := range test.header {
			r.Header.Set(name, value)
		}
		w := httptest.NewRecorder()
		test.to.ServeHTTP(w, r)
		if w.Code != test.want {
			t.Errorf("%s: %d, want %d: %s", test.name, w.Code, test.want, w.Body)
		}
		if to := w.Header().Get("Access-Control-Allow-Origin"); (to != "") != (test.header["Origin"] == "https://app.example" || test.name == "any page") {
			t.Errorf("%s: pages of %q may read the answer", test.name, to)
		}
	}
}

func TestOriginsWithWildcardsAndCapitals(t *testing.T) {
	guarded := browsers{origins: []string{"https://*.example.com", "https://App.Example"}}.guard(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for origin, want := range map[string]int{
		"https://a.example.com": 200, "https://app.example": 200,
		"https://example.com": 403, "http://a.example.com": 403, "https://a.example.com.other.test": 403,
	} {
		r := httptest.NewRequestWithContext(t.Context(), "POST", "http://127.0.0.1:7400/v3/kv/put", nil)
		r.Header.Set("Origin", origin)
		r.Header.Set("Sec-Fetch-Site", "cross-site")
		w := httptest.NewRecorder()
		if guarded.ServeHTTP(w, r); w.Code != want {
			t.Errorf("%s: status %d, want %d", origin, w.Code, want)
		}
	}
}
