package rights

import (
	"context"
	"encoding/binary"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// A stream that has begun ends with the right to it, before it tells anything more (promise
// A2).
func TestRightGoesDuringStream(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	lease := s.must("LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
	term := s.must("ElectionService/Campaign", `{"name":"e","leaseId":"`+lease+`","value":{"text":"known"}}`).text("term")
	s.must("RegistryService/RegisterInstance", `{"instance":{"service":"s","id":"1","address":"known","leaseId":"`+lease+`"}}`)
	for _, test := range []struct{ call, body, change, with string }{
		{"WatchService/Watch", `{"span":{"key":"k"}}`, "KVService/Put", `{"key":"k","value":{"text":"secret"}}`},
		{"ElectionService/ObserveElection", `{"name":"e"}`, "ElectionService/Proclaim", `{"name":"e","term":"` + term + `","value":{"text":"secret"}}`},
		{"PartitionService/ObserveGroup", `{"name":"g","of":1}`, "PartitionService/JoinGroup", `{"name":"g","of":1,"leaseId":"` + lease + `","value":{"text":"secret"}}`},
		{"RegistryService/WatchInstances", `{"service":"s"}`, "RegistryService/UpdateInstance", `{"service":"s","id":"1","metadata":{"new":"secret"}}`},
		{"RegistryService/WatchInstances", `{}`, "RegistryService/UpdateInstance", `{"service":"s","id":"1","metadata":{"newer":"secret"}}`},
	} {
		name := strings.ToLower(test.call + test.body)
		name = strings.Map(func(r rune) rune {
			if r >= 'a' && r <= 'z' {
				return r
			}
			return -1
		}, name)
		token := s.user(name, `{"thing":"key","rights":["read"]}`, `{"thing":"election","rights":["read"]}`, `{"thing":"service","rights":["read"]}`,
			`{"thing":"partition","rights":["read"]}`)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		body := string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(test.body)))) + test.body
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url+"/conclave.v1."+test.call, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/connect+json")
		req.Header.Set("Authorization", "Bearer "+token)
		res, err := s.http.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = res.Body.Close() }()
		if a, ended := s.next(test.call, res.Body); ended {
			t.Fatalf("%s: %s", test.call, a.body)
		}
		s.must("AuthService/RevokeRole", `{"user":"`+name+`","role":"`+name+`"}`)
		s.must(test.change, test.with)
		if a, ended := s.next(test.call, res.Body); !ended || a.code != "permission_denied" || strings.Contains(a.body, "secret") {
			t.Errorf("%s %s, after the right to it was revoked: %s", test.call, test.body, a.body)
		}
	}
}

// Each of the watches that share a stream is decided by itself.
func TestWatchMany(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	token := s.user("reader", `{"thing":"key","prefix":"mine/","rights":["read"]}`)
	conn, err := grpc.NewClient(strings.TrimPrefix(s.url, "http://"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+token), patience)
	defer cancel()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, "/conclave.v1.PipelineService/WatchMany")
	if err != nil {
		t.Fatal(err)
	}
	revision := s.must("KVService/Put", `{"key":"mine/a","value":{"text":"known"}}`).text("revision")
	s.must("KVService/Put", `{"key":"theirs","value":{"text":"secret"}}`)
	req := &conclavev1.WatchManyRequest{}
	for id, key := range []string{"mine/a", "theirs", "mine0", ""} {
		span := &conclavev1.Span{Key: key}
		if key == "" {
			span.Extent = &conclavev1.Span_Prefix{Prefix: true}
		}
		req.Calls = append(req.Calls, &conclavev1.WatchCall{WatchId: uint64(id + 1), Watch: &conclavev1.WatchRequest{Span: span, StartRevision: number(t, revision)}})
	}
	if err := stream.SendMsg(req); err != nil {
		t.Fatal(err)
	}
	ended, told := map[uint64]string{}, false
	for len(ended) < 3 || !told {
		res := &conclavev1.WatchManyResponse{}
		if err := stream.RecvMsg(res); err != nil {
			t.Fatalf("the stream ends: %v; so far %v", err, ended)
		}
		for _, news := range res.GetNews() {
			if strings.Contains(string(news.GetResponse()), "secret") {
				t.Errorf("watches %v are told %q", news.GetWatchIds(), news.GetResponse())
			}
			told = told || strings.Contains(string(news.GetResponse()), "known")
			for _, id := range news.GetWatchIds() {
				if news.GetError() != nil {
					ended[id] = codes[news.GetError().GetCode()]
				}
			}
		}
	}
	for id := range uint64(4) {
		if want := []string{"", "permission_denied", "permission_denied", "permission_denied"}[id]; ended[id+1] != want {
			t.Errorf("watch %d ended with %q, want %q", id+1, ended[id+1], want)
		}
	}
}

// Rights and logins are those of what had the name then, not of what has it now.
func TestNamesMadeAgain(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	s.must("NamespaceService/CreateNamespace", `{"name":"n"}`)
	token := s.user("worker", `{"namespace":"n","thing":"key","rights":["read"]}`)
	s.expect(token, "KVService/Get", `{"namespace":"n","key":"k"}`, "")
	s.must("NamespaceService/DeleteNamespace", `{"name":"n"}`)
	s.must("NamespaceService/CreateNamespace", `{"name":"n"}`)
	s.expect(token, "KVService/Get", `{"namespace":"n","key":"k"}`, "permission_denied")

	s.must("AuthService/GrantPermission", `{"role":"worker","permission":{"thing":"key","rights":["read"]}}`)
	s.expect(token, "KVService/Get", `{"key":"k"}`, "")
	s.must("AuthService/DeleteRole", `{"name":"worker"}`)
	s.must("AuthService/GrantPermission", `{"role":"worker","permission":{"thing":"key","rights":["read"]}}`)
	s.expect(token, "KVService/Get", `{"key":"k"}`, "permission_denied")

	pipe := func() string { return s.pipeline(token, "conclave.v1.KVService/Get", `{"key":"k"}`).code }
	s.must("AuthService/GrantRole", `{"user":"worker","role":"worker"}`)
	if code := pipe(); code != "" {
		t.Errorf("over a pipeline: %s", code)
	}
	s.must("AuthService/DeleteUser", `{"name":"worker"}`)
	s.must("AuthService/AddUser", `{"name":"worker","password":"secret","roles":["worker"]}`)
	s.expect(token, "KVService/Get", `{"key":"k"}`, "unauthenticated")
	if code := pipe(); code != "unauthenticated" {
		t.Errorf("over a pipeline that the deleted user opened: %q", code)
	}
}

func number(t *testing.T, text string) int64 {
	t.Helper()
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
