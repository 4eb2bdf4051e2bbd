package conformance

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// The server's side of the protocol, as a client with only HTTP/1.1 and Basic authentication sees it.
func TestWire(t *testing.T) {
	_, c := productionCluster(t)
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: c.TLS()}}
	defer web.CloseIdleConnections()
	post := func(url, method, kind, body string) *http.Response {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/conclave.v1."+method, strings.NewReader(body))
		testkit.Must(t, err)
		req.Header.Set("Content-Type", kind)
		req.SetBasicAuth(profile.Root().Name, profile.Root().Password)
		res, err := web.Do(req)
		testkit.Must(t, err)
		t.Cleanup(func() { _ = res.Body.Close() })
		return res
	}
	expect := func(url, method, body string, status int, text string) http.Header {
		t.Helper()
		res := post(url, method, "application/json", body)
		got, err := io.ReadAll(res.Body)
		if testkit.Must(t, err); res.StatusCode != status || !strings.Contains(string(got), text) {
			t.Errorf("%s %s: %s %s, want %d and %s", method, body, res.Status, got, status, text)
		}
		return res.Header
	}

	for i, port := range profile.Ports() {
		url, lease := c.Nodes[i].URL(port), i+1
		expect(url, "LeaseService/GrantLease", `{"ttl":"3.3333333333333335s"}`, 400, "INVALID_ARGUMENT")
		expect(url, "LeaseService/GrantLease", fmt.Sprintf(`{"ttl":"60s","leaseId":%d}`, lease), 200, "leaseId")

		const acquire = `{"name":"%s%d","leaseId":%[2]d,"requestId":{"client":"c%[2]d","sequence":1}}`
		expect(url, "MutexService/AcquireMutex", fmt.Sprintf(acquire, "a", lease), 200, "token")
		expect(url, "MutexService/AcquireMutex", fmt.Sprintf(acquire, "b", lease), 400, "used for a different request")

		const claim = `{"queue":"q","leaseId":%d,"wait":"0.05s","allowEmpty":%t}`
		expect(url, "QueueService/ClaimJobs", fmt.Sprintf(claim, lease, false), 504, "WAIT_TIMEOUT")
		expect(url, "QueueService/ClaimJobs", fmt.Sprintf(claim, lease, true), 200, "{}")

		take := fmt.Sprintf(`{"name":"r%d","rate":{"tokens":1,"period":"3600s"}}`, lease)
		expect(url, "RateService/TakeRate", take, 200, "")
		if after := expect(url, "RateService/TakeRate", take, 429, "RATE_LIMITED").Get("Retry-After"); len(after) != len("3600") {
			t.Errorf("Retry-After is %q", after)
		}

		for body, want := range map[string]string{`{"span":{"key":"k"}}`: "\x00\x00\x00\x00", `{"spam":1}`: "\x02\x00\x00"} {
			res := post(url, "WatchService/Watch", "application/connect+json", fmt.Sprintf("\x00\x00\x00\x00%c%s", len(body), body))
			envelope := make([]byte, 5)
			if _, err := io.ReadFull(res.Body, envelope); err != nil || res.ProtoMajor != 1 || !strings.HasPrefix(string(envelope), want) {
				t.Errorf("a stream for %s over %s begins with %q: %v", body, res.Proto, envelope, err)
			}
		}
	}

	var named []string
	for _, url := range c.Endpoints(profile.ClientPort) {
		named = append(named, expect(url, "KVService/Put", `{"key":"k"}`, 200, "revision").Get("Conclave-Leader"))
	}
	leader := slices.Index(named, "")
	if leader < 0 || named[(leader+1)%3] != c.Nodes[leader].URL(profile.ClientPort) || named[(leader+2)%3] != named[(leader+1)%3] {
		t.Errorf("the nodes name the leaders %q", named)
	}
}
