package rights

import (
	"net/http"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// Under a host name that the node does not know, programs can read and browsers cannot.
func TestGetAfterDNSRebinding(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const chromium = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/156.0.0.0 Safari/537.36"
	for _, client := range []struct {
		host   string
		header http.Header
		want   int
	}{
		{"other.test", http.Header{"User-Agent": {chromium}, "Accept-Language": {"en-US"}}, 421},
		{"other.test", http.Header{"User-Agent": {chromium}}, 421},
		{"other.test", http.Header{"User-Agent": {"curl/8.14.1"}, "Accept-Language": {""}}, 421}, // set by a script
		{"other.test", http.Header{"User-Agent": {"node"}, "Accept-Language": {"*"}}, 421},
		{"localhost", http.Header{"User-Agent": {chromium}, "Accept-Language": {"en-US"}}, 200},
		{"other.test", http.Header{}, 200},
		{"other.test", http.Header{"User-Agent": {"curl/8.14.1"}}, 200},
		{"other.test", http.Header{"User-Agent": {"Prometheus/3.5.0"}}, 200},
		{"other.test", http.Header{"User-Agent": {"kube-probe/1.34"}}, 200},
		{"other.test", http.Header{"User-Agent": {"Mozilla/5.0 (Windows NT 10.0) PowerShell/7.5.0"}}, 200},
		{"other.test", http.Header{"User-Agent": {"node"}, "Accept-Language": {"*"}, "Sec-Fetch-Mode": {"cors"}}, 200},
	} {
		for _, url := range []string{s.url, s.node.EtcdURLs()[0]} {
			for _, path := range []string{"/v2/keys/", "/v2/members", "/metrics", "/health", "/conclave.v1.LeaseService/ListLeases?encoding=json&message={}"} {
				req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+path, nil)
				testkit.Must(t, err)
				req.Host, req.Header = client.host, client.header
				res, err := s.http.Do(req)
				testkit.Must(t, err)
				if body := read(t, res); res.StatusCode != client.want {
					t.Errorf("%s as %s with %v: %d %.100s, want %d", url+path, client.host, client.header, res.StatusCode, body, client.want)
				}
			}
		}
	}
}
