package rights

import (
	"crypto/rand"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// A tenant's administrator sees its own size and no other, and cannot lift its limits.
func TestTenantSeesItsUsage(t *testing.T) {
	s := newGuarded(t)
	s.must("NamespaceService/CreateNamespace", `{"name":"blue","maxBytes":"1000000"}`)
	s.must("NamespaceService/CreateNamespace", `{"name":"red","maxWrites":"5"}`)
	blue := s.user("blue", `{"namespace":"blue","rights":["admin"]}`, `{"namespace":"red","thing":"key","prefix":"a","rights":["read"]}`)

	s.expect(blue, "TenantService/SetQuota", `{"name":"blue","maxBytes":"0"}`, "permission_denied")
	s.expect(s.root, "TenantService/SetQuota", `{"name":"blue","maxBytes":"-1"}`, "invalid_argument")
	s.expect(blue, "NamespaceService/ListNamespaces", `{"name":"blue","usage":true}`, "usedBytes")
	if red := s.expect(blue, "NamespaceService/ListNamespaces", `{"name":"red","usage":true}`, `"red"`); strings.Contains(red.body, "usedBytes") {
		t.Errorf("a user with access to some keys sees the size: %s", red.body)
	}

	scrape := func(token string) string {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.url+"/metrics", nil)
		testkit.Must(t, err)
		req.Header.Set("Authorization", "Bearer "+token)
		res, err := s.http.Do(req)
		testkit.Must(t, err)
		return read(t, res)
	}
	for began := time.Now(); !strings.Contains(scrape(s.root), `conclave_namespace_used_bytes{ns="red"}`); {
		if time.Since(began) > patience {
			t.Fatal("the metrics lack the size of a namespace with a quota")
		}
	}
	if own := scrape(blue); !strings.Contains(own, `conclave_namespace_max_bytes{ns="blue"} 1e+06`) || strings.Contains(own, `ns="red"`) {
		t.Errorf("the tenant's metrics:\n%s", own)
	}
}

// The native API and etcd's report each quota.
func TestQuotaErrors(t *testing.T) {
	s := newGuarded(t)
	rejected := func(wantEtcd string, wantNative ...string) {
		t.Helper()
		var native, etcd answer
		for began := time.Now(); native.code != "resource_exhausted" || !strings.Contains(etcd.body, wantEtcd); {
			if time.Since(began) > patience {
				t.Fatalf("native: %+v; etcd: %+v", native, etcd)
			}
			native = s.asRoot("KVService/Put", `{"key":"k","value":{"text":"`+rand.Text()+`"}}`)
			etcd = s.grpc(s.root, "etcdserverpb.KV/Put", `{"key":"aw=="}`)
		}
		for _, want := range wantNative {
			if !strings.Contains(native.body, want) {
				t.Errorf("%s lacks %q", native.body, want)
			}
		}
		s.must("KVService/Delete", `{"span":{"key":"k"}}`)
	}
	s.must("TenantService/SetQuota", `{"name":"default","maxWrites":"1"}`)
	rejected("too many requests", "OVERLOADED", "retryAfter", "default", "write quota of 1 per second")
	s.must("TenantService/SetQuota", `{"name":"default","maxWrites":"0","maxBytes":"1"}`)
	rejected("database space exceeded", "QUOTA_EXCEEDED", "default", "size quota of 1;")
}

// Over a quota, a v2 refresh only renews a lease, and still needs permission to write the key.
func TestV2RefreshOverQuota(t *testing.T) {
	s := newGuarded(t)
	reader := s.user("reader", `{"thing":"key","rights":["read"]}`)
	writer := s.user("writer", `{"thing":"key","rights":["read","write"]}`)
	if status, body := s.v2(writer, "PUT", "/v2/keys/lock", "value=me&ttl=600"); status != http.StatusCreated {
		t.Fatalf("put: %d %s", status, body)
	}
	other := s.user("other", readWriteKeys)
	s.v2Keys(other, "PUT", "/dir", "dir=true&ttl=6000")
	s.v2Keys(writer, "PUT", "/dir/lock", "value=me&ttl=600")
	s.must("TenantService/SetQuota", `{"name":"default","maxBytes":"1"}`)
	for began := time.Now(); ; {
		status, body := s.v2(writer, "PUT", "/v2/keys/filler", "value="+rand.Text())
		if status == http.StatusTooManyRequests {
			break
		}
		if time.Since(began) > patience {
			t.Fatalf("the quota rejected no put: %d %s", status, body)
		}
	}
	refresh := func(who, token, key string, want int) {
		t.Helper()
		if status, body := s.v2(token, "PUT", "/v2/keys"+key, "refresh=true&ttl=600"); status != want {
			t.Errorf("refresh of %s by %s: %d %s, want %d", key, who, status, body, want)
		}
	}
	refresh("a reader", reader, "/lock", http.StatusUnauthorized)
	refresh("the owner", writer, "/lock", http.StatusOK)
	refresh("the owner", writer, "/dir/lock", http.StatusOK)
	refresh("a writer who cannot inspect the lease", other, "/lock", http.StatusTooManyRequests)

	// The lease's owner may still renew it, so only the check of the key rejects this.
	s.must("AuthService/GrantRole", `{"user":"writer","role":"reader"}`)
	s.must("AuthService/RevokeRole", `{"user":"writer","role":"writer"}`)
	s.v2Keys(writer, "GET", "/lock", "")
	refresh("the owner without write permission", writer, "/lock", http.StatusUnauthorized)
}
