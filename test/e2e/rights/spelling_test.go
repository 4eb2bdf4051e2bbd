package rights

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// What a call needs does not depend on how its path is spelled.
func TestSpellingsOfPaths(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	for _, key := range []string{"k", "/k", "aw=="} {
		s.must("KVService/Put", `{"key":"`+key+`","value":{"text":"secret"}}`)
	}
	ask := func(method, path, token string) string {
		t.Helper()
		conn, err := net.Dial("tcp", address(s.url))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		const body = `{"key":"aw=="}` // etcd's APIs decode it
		_ = conn.SetDeadline(time.Now().Add(patience))
		_, err = fmt.Fprintf(conn, "%s %s HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\nContent-Type: application/json\r\nAuthorization: %s\r\nContent-Length: %d\r\n\r\n%s",
			method, path, token, len(body), body)
		if err != nil {
			t.Fatal(err)
		}
		answer, _ := io.ReadAll(conn) // it may be cut off
		return string(answer)
	}
	for _, known := range []struct{ method, path string }{
		{"POST", "/conclave.v1.KVService/Get"}, {"POST", "/etcdserverpb.KV/Range"}, {"POST", "/v3/kv/range"}, {"GET", "/v2/keys/k"},
	} {
		if got := ask(known.method, known.path, s.root); !strings.Contains(got, " 200 ") {
			t.Errorf("%s by root: %s", known.path, got)
		}
		service, call, _ := strings.Cut(known.path[1:], "/")
		for _, path := range []string{
			known.path, known.path[1:], "/" + known.path, known.path + "/", known.path + "?x=/health", "/" + service + "//" + call,
			"/." + known.path, "/x/.." + known.path, "/health/.." + known.path, "/health/%2e%2e" + known.path, "/%2e" + known.path,
			"/" + service + "/" + fmt.Sprintf("%%%x", call[0]) + call[1:], "/" + service + "%2f" + call, "/" + strings.ToUpper(service) + "/" + call,
			"http://127.0.0.1" + known.path, "http://127.0.0.1/health/.." + known.path, known.path + "%00", known.path + ";x",
		} {
			got := ask(known.method, path, "")
			if !strings.HasPrefix(got, "HTTP/1.1 ") || strings.HasPrefix(got, "HTTP/1.1 200") || strings.Contains(got, "secret") || strings.Contains(got, kept) {
				t.Errorf("%s by nobody: %s", path, got)
			}
		}
	}
}
