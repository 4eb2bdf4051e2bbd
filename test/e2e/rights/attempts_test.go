package rights

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// newGuarded returns a site whose only user is root.
func newGuarded(t *testing.T) *site {
	t.Helper()
	s := newSite(t)
	s.must("AuthService/AddUser", `{"name":"root","password":"secret"}`)
	s.must("AuthService/EnableAuth", `{}`)
	s.root = s.login("root")
	return s
}

// user adds a user with a role of the same name, and returns a token. The permissions are
// JSON.
func (s *site) user(name string, permissions ...string) string {
	s.t.Helper()
	s.must("AuthService/AddRole", `{"name":"`+name+`"}`)
	for _, p := range permissions {
		s.must("AuthService/GrantPermission", `{"role":"`+name+`","permission":`+p+`}`)
	}
	s.must("AuthService/AddUser", `{"name":"`+name+`","password":"secret","roles":["`+name+`"]}`)
	return s.login(name)
}

// expect makes a call of the native API, and fails the test unless its code, or a part of its
// answer, is as wanted.
func (s *site) expect(token, call, body, want string) answer {
	s.t.Helper()
	a := s.connect(token, "conclave.v1."+call, body)
	if a.code != want && (want == "" || !strings.Contains(a.body, want)) {
		s.t.Errorf("%s %s: %s %s, want %q", call, body, a.code, a.body, want)
	}
	return a
}

// until makes a call as root until its answer has a text.
func (s *site) until(call, body, text string) {
	s.t.Helper()
	for began := time.Now(); !strings.Contains(s.asRoot(call, body).body, text); {
		if time.Since(began) > patience {
			s.t.Fatalf("%s never has %s", call, text)
		}
	}
}

// The answers that are kept for a request id are those of its user, and nobody else can put
// one there first.
func TestRequestIDOfAnother(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	all := `{"thing":"key","rights":["read","write"]}`
	alice, mallory := s.user("alice", all), s.user("mallory", all)
	put := func(token, client, value, want string) {
		t.Helper()
		s.expect(token, "KVService/Put", fmt.Sprintf(`{"key":"k","value":{"text":%q},"previous":true,"requestId":{"client":%q,"sequence":"1"}}`, value, client), want)
	}
	put(alice, "hers", "secret", "")
	put(alice, "hers", "secret", "")
	put(mallory, "hers", "secret", "permission_denied")
	put(mallory, "his", "harmless", "")
	put(alice, "his", "important", "permission_denied") // it is not taken for carried out
	s.expect(alice, "KVService/Get", `{"key":"k"}`, "harmless")
	if a := s.expect(mallory, "KVService/Txn", `{"requestId":{"client":"hers","sequence":"1"}}`, "permission_denied"); strings.Contains(a.body, "secret") {
		t.Errorf("shows %s", a.body)
	}
}

// What is taken away while a call waits is gone when its answer comes (promise A2).
func TestRightGoesDuringWait(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	holder := s.must("LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
	for i, test := range []struct {
		name, thing        string
		before, call       []string
		waiting, happening []string
	}{
		{name: "jobs", thing: "queue",
			call:      []string{"QueueService/ClaimJobs", `{"queue":"q","leaseId":"$session","wait":"60s"}`},
			waiting:   []string{"QueueService/GetQueue", `{"queue":"q"}`, `"waitingWorkers":"1"`},
			happening: []string{"QueueService/Enqueue", `{"queue":"q","body":{"text":"secret"}}`}},
		{name: "a mutex", thing: "mutex",
			before:    []string{"MutexService/AcquireMutex", `{"name":"m","leaseId":"$holder"}`},
			call:      []string{"MutexService/AcquireMutex", `{"name":"m","leaseId":"$session","wait":"60s"}`},
			waiting:   []string{"MutexService/GetMutex", `{"name":"m"}`, `"waiting":"1"`},
			happening: []string{"MutexService/BreakMutex", `{"name":"m","reason":"stuck","now":true}`}},
		{name: "an election", thing: "election",
			before:    []string{"ElectionService/Campaign", `{"name":"e","leaseId":"$holder"}`},
			call:      []string{"ElectionService/Campaign", `{"name":"e","leaseId":"$session","wait":"60s"}`},
			waiting:   []string{"ElectionService/GetElection", `{"name":"e"}`, `"waiting":"1"`},
			happening: []string{"ElectionService/HandOver", `{"name":"e","reason":"stuck","now":true}`}},
	} {
		for way, call := range map[string]func(*site, string, string, string) answer{"Connect": (*site).connect, "the pipeline": (*site).pipeline} {
			name := fmt.Sprint("worker", i, way)
			token := s.user(name, `{"thing":"`+test.thing+`","rights":["read","write"]}`)
			session := s.connect(token, "conclave.v1.LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
			fill := strings.NewReplacer("$session", session, "$holder", holder).Replace
			if test.before != nil {
				s.must(test.before[0], fill(test.before[1]))
			}
			ended := make(chan answer, 1)
			go func() { ended <- call(s, token, "conclave.v1."+test.call[0], fill(test.call[1])) }()
			s.until(test.waiting[0], test.waiting[1], test.waiting[2])
			s.must("AuthService/RevokeRole", `{"user":"`+name+`","role":"`+name+`"}`)
			s.must(test.happening[0], test.happening[1])
			if a := <-ended; a.code != "permission_denied" {
				t.Errorf("%s over %s, after the right to it was revoked: %s %s", test.name, way, a.code, a.body)
			}
			s.must("LeaseService/RevokeLease", `{"leaseId":"`+session+`"}`)
			s.connect(s.root, "conclave.v1.MutexService/BreakMutex", `{"name":"m","reason":"the next test","now":true}`)
			s.connect(s.root, "conclave.v1.QueueService/CancelJob", `{"queue":"q","jobId":"1"}`)
		}
	}
}

// Polls that wait show nothing once the right to it is gone.
func TestRightGoesDuringPoll(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	lease := s.must("LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
	s.must("ElectionService/Campaign", `{"name":"e","leaseId":"`+lease+`","value":{"text":"known"}}`)
	term := s.must("ElectionService/GetElection", `{"name":"e"}`).fields()["election"].(map[string]any)["leader"].(map[string]any)["term"].(string)
	s.must("RegistryService/RegisterInstance", `{"instance":{"service":"s","id":"1","address":"known","leaseId":"`+lease+`"}}`)
	now := s.must("KVService/Put", `{"key":"k","value":{"text":"known"}}`).text("revision")
	for i, test := range []struct{ call, body, change, with string }{
		{"WatchService/PollWatch", `{"span":{"key":"k"},"wait":"60s"}`, "KVService/Put", `{"key":"k","value":{"text":"secret"}}`},
		{"ElectionService/GetElection", `{"name":"e","wait":"60s","afterRevision":"` + now + `"}`, "ElectionService/Proclaim", `{"name":"e","term":"` + term + `","value":{"text":"secret"}}`},
		{"RegistryService/ListInstances", `{"service":"s","wait":"60s","afterRevision":"` + now + `"}`, "RegistryService/UpdateInstance", `{"service":"s","id":"1","metadata":{"new":"secret"}}`},
	} {
		name := fmt.Sprint("reader", i)
		token := s.user(name, `{"thing":"key","rights":["read"]}`, `{"thing":"election","rights":["read"]}`, `{"thing":"service","rights":["read"]}`)
		ended := make(chan answer, 1)
		go func() { ended <- s.connect(token, "conclave.v1."+test.call, test.body) }()
		// Whether the call has begun to wait cannot be seen. It is refused either way.
		s.must("AuthService/RevokeRole", `{"user":"`+name+`","role":"`+name+`"}`)
		s.must(test.change, test.with)
		if a := <-ended; a.code != "permission_denied" || strings.Contains(a.body, "secret") {
			t.Errorf("%s, after the right to it was revoked: %s %s", test.call, a.code, a.body)
		}
	}
}

// The JSON gateway makes metadata of headers. They can carry a token, and nothing else that
// says who calls.
func TestForgedHeaders(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	s.must("KVService/Put", `{"key":"k","value":{"text":"secret"}}`)
	ask := func(path string, headers map[string]string) string {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.url+path, strings.NewReader(`{"key":"aw=="}`))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		for name, value := range headers {
			req.Header.Set(name, value)
		}
		res, err := s.http.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		return read(t, res)
	}
	for _, path := range []string{"/v3/kv/range", "/etcdserverpb.KV/Range"} {
		for _, header := range []string{
			"User", "Username", "Authority", "Common-Name", "Token", "Authorization", "X-Forwarded-User", "X-Remote-User", "X-Forwarded-Client-Cert", "Peer",
		} {
			for _, prefix := range []string{"", "Grpc-Metadata-", "Grpcgateway-", "Grpc-Metadata-Grpcgateway-"} {
				for _, value := range []string{"root", "Bearer root", "Basic cm9vdDp3cm9uZw=="} {
					if got := ask(path, map[string]string{prefix + header: value}); strings.Contains(got, kept) || !strings.Contains(got, "etcdserver: ") {
						t.Errorf("%s with %s%s: %s: %s", path, prefix, header, value, got)
					}
				}
			}
		}
		if got := ask(path, map[string]string{"Authorization": s.root}); !strings.Contains(got, kept) {
			t.Errorf("%s with a token: %s", path, got)
		}
	}
}

// A lock of etcd's that is refused leaves nothing: not even the lease that was made for it.
func TestRefusedLockLeavesNothing(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	token := s.user("worker", `{"thing":"key","prefix":"a/","rights":["read","write"]}`)
	if a := s.grpc(token, "v3lockpb.Lock/Lock", `{"name":"Yg=="}`); !refusedAs(denied, a) {
		t.Errorf("lock: %s %s", a.code, a.body)
	}
	if a := s.must("LeaseService/ListLeases", `{}`); strings.Contains(a.body, "leaseId") {
		t.Errorf("a refused lock leaves %s", a.body)
	}
	if a := s.grpc(token, "v3lockpb.Lock/Lock", `{"name":"YS9i"}`); a.code != "" {
		t.Errorf("lock of an own name: %s", a.body)
	}
}

// Who administers keys can import them, but not touch the sessions of others on the way.
func TestImportLeavesSessionsAlone(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	s.must("NamespaceService/CreateNamespace", `{"name":"copy"}`)
	alice := s.user("alice", `{"thing":"mutex","rights":["write"]}`)
	session := s.connect(alice, "conclave.v1.LeaseService/GrantLease", `{"namespace":"copy","ttl":"3600s"}`).text("leaseId")
	importer := s.user("importer", `{"thing":"key","rights":["admin"]}`)
	s.expect(importer, "TransferService/ImportKeys", `{"namespace":"copy","source":"x","expectedRevision":"1","part":{"revision":"100","first":true,"last":true}}`, "")
	s.expect(importer, "TransferService/ImportKeys", `{"namespace":"copy","source":"x","expectedRevision":"100","leases":[{"leaseId":"`+session+`","ttl":"1s"}]}`, "permission_denied")
	s.expect(importer, "TransferService/ImportKeys", `{"namespace":"copy","source":"x","expectedRevision":"100","endedLeaseIds":["`+session+`"]}`, `"keptLeaseIds"`)
	s.expect(importer, "TransferService/ImportKeys", `{"namespace":"copy","source":"x","expectedRevision":"100","revisions":[{"revision":"101","changes":[{"put":
		{"key":"aw==","createRevision":"101","modRevision":"101","version":"1","leaseId":"`+session+`"}}]}]}`, "permission_denied")
	s.expect(alice, "LeaseService/GetLease", `{"namespace":"copy","leaseId":"`+session+`"}`, `"ttl":"3600s"`)
	s.expect(importer, "TransferService/ImportKeys", `{"namespace":"copy","source":"x","expectedRevision":"100","leases":[{"leaseId":"7","ttl":"3600s"}]}`, "")
	s.expect(importer, "TransferService/ImportKeys", `{"namespace":"copy","source":"x","expectedRevision":"100","leases":[{"leaseId":"7","ttl":"3600s"}],"endedLeaseIds":["7"]}`, "")
}

// Who is refused because something belongs to another user is on record.
func TestRefusedByOwnerIsOnRecord(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	session := s.must("LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
	mallory := s.user("mallory", `{"thing":"mutex","rights":["write"]}`)
	s.expect(mallory, "LeaseService/RevokeLease", `{"leaseId":"`+session+`"}`, "permission_denied")
	if log := s.audit(); !strings.Contains(log, `"user":"mallory","what":"session `+session+` is that of another user"`) {
		t.Errorf("the audit log does not have it:\n%s", log)
	}
}

// Who is no user is not told which namespaces there are.
func TestNamespacesAreForUsers(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	for _, name := range []string{"default", "nowhere"} {
		s.expect("", "KVService/Get", `{"namespace":"`+name+`","key":"k"}`, "unauthenticated")
		s.expect("", "KVService/Put", `{"namespace":"`+name+`","key":"k"}`, "unauthenticated")
		s.expect("", "WatchService/Watch", `{"namespace":"`+name+`","span":{"key":"k"}}`, "unauthenticated")
	}
	s.expect(s.user("somebody"), "KVService/Get", `{"namespace":"nowhere","key":"k"}`, "not_found")
}

// A list fills its pages from behind what the user may not see, and its cursor does not stop
// in front of that.
func TestListsTurnPages(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	lease := s.must("LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
	for i := range 30 {
		s.must("MutexService/AcquireMutex", fmt.Sprintf(`{"name":"m%02d","leaseId":%q}`, i, lease))
	}
	token := s.user("reader", `{"thing":"mutex","name":"m07","rights":["read"]}`, `{"thing":"mutex","prefix":"m2","rights":["read"]}`)
	var seen []string
	after := ""
	for more := true; more; {
		a := s.expect(token, "MutexService/ListMutexes", `{"limit":3,"after":"`+after+`"}`, "")
		page, _ := a.fields()["mutexes"].([]any)
		for _, m := range page {
			after = m.(map[string]any)["name"].(string)
			seen = append(seen, after)
		}
		more = a.fields()["more"] == true
		if more && len(page) == 0 {
			t.Fatalf("an empty page after %q, and more behind it: %s", after, a.body)
		}
	}
	if got := strings.Join(seen, " "); got != "m07 m20 m21 m22 m23 m24 m25 m26 m27 m28 m29" {
		t.Errorf("the user sees %s", got)
	}
}
