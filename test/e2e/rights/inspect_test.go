package rights

import (
	"fmt"
	"strings"
	"testing"
)

// Guarantee A1: counts, findings, graphs and folders reveal nothing that the user may not read, even
// right after root has made the same request.
func TestInspectionShowsOnlyWhatIsReadable(t *testing.T) {
	slow(t)
	s := newGuarded(t)
	narrow := s.user("narrow", `{"thing":"mutex","prefix":"app/","rights":["read"]}`, `{"thing":"queue","prefix":"app/","rights":["read"]}`,
		`{"thing":"key","prefix":"app/","rights":["read"]}`, `{"thing":"lease","rights":["read"]}`)
	session := func(identity string) string {
		return s.must("LeaseService/GrantLease", fmt.Sprintf(`{"ttl":"600s","card":{"identity":%q}}`, identity)).text("leaseId")
	}
	alice, bob := session("alice"), session("bob")
	s.must("MutexService/AcquireMutex", `{"name":"app/a","leaseId":"`+alice+`"}`)
	s.must("MutexService/AcquireMutex", `{"name":"payroll","leaseId":"`+bob+`"}`)
	ended := make(chan answer)
	go func() {
		ended <- s.asRoot("MutexService/AcquireMutex", `{"name":"payroll","leaseId":"`+alice+`","waitForever":true}`)
	}()
	s.until("MutexService/GetMutex", `{"name":"payroll"}`, "position")
	for _, name := range []string{"app/q", "payroll"} {
		job := s.must("QueueService/Enqueue", fmt.Sprintf(`{"queue":%q}`, name)).text("jobId")
		s.must("QueueService/BuryJob", fmt.Sprintf(`{"queue":%q,"jobId":%q}`, name, job))
		s.must("KVService/Put", fmt.Sprintf(`{"key":"%s/key","leaseId":%q}`, name, alice))
	}

	for _, test := range []struct{ call, body, shown string }{
		{"GetOverview", `{}`, `"totalFindings":"1"`},
		{"GetOverview", `{}`, `{"kind":"RESOURCE_KIND_MUTEX","count":"1"}`},
		{"SearchResources", `{"kind":"RESOURCE_KIND_MUTEX"}`, `"total":"1"`},
		{"SearchResources", `{"contains":"a"}`, "app/q"},
		{"Explain", `{"name":"app/a"}`, "alice"},
		{"ListPossessions", `{"leaseId":"` + alice + `"}`, "app/q/key"},
		{"ListKeys", `{"delimiter":"/"}`, "app/"},
	} {
		if test.call != "ListPossessions" {
			test.body = strings.Replace(`{"allowStale":true,`+test.body[1:], ",}", "}", 1)
		}
		for range 3 { // the node keeps a response from the second on
			s.expect(s.root, "InspectService/"+test.call, test.body, "payroll")
		}
		got := strings.ReplaceAll(s.expect(narrow, "InspectService/"+test.call, test.body, "").body, " ", "")
		if !strings.Contains(got, test.shown) || strings.Contains(got, "payroll") {
			t.Errorf("%s %s: want %s and no payroll, got %s", test.call, test.body, test.shown, got)
		}
	}
	if page := s.expect(narrow, "InspectService/ListPossessions", `{"leaseId":"`+alice+`","limit":2}`, "app/q/key"); strings.Contains(page.body, "nextOffset") {
		t.Errorf("hidden possessions make another page: %s", page.body)
	}
	s.must("MutexService/BreakMutex", `{"name":"payroll","reason":"done","now":true}`)
	<-ended
}

// etcd's API accepts longer keys than the native one, and negative lease IDs.
func TestInspectionCoversWhatEtcdClientsStore(t *testing.T) {
	slow(t)
	s := newGuarded(t)
	s.dialEtcd(s.node.EtcdURLs()[0])
	etcd := func(call, body string) {
		if a := s.grpc(s.root, "etcdserverpb."+call, body); a.code != "" {
			t.Fatalf("%s: %s %s", call, a.code, a.body)
		}
	}
	long := encode("b" + strings.Repeat("x", 10_000))
	etcd("Lease/LeaseGrant", `{"ID":"-5","TTL":"600"}`)
	for _, key := range []string{encode("a"), long} {
		etcd("KV/Put", `{"key":"`+key+`","lease":"-5"}`)
	}
	next := s.must("InspectService/ListKeys", `{"limit":1}`).text("next")
	s.expect(s.root, "InspectService/ListKeys", `{"from":"`+next+`"}`, "bxxx")
	s.expect(s.root, "InspectService/GetKeyHistory", `{"keyBytes":"`+long+`"}`, "bxxx")
	s.expect(s.root, "InspectService/ListPossessions", `{"leaseId":"-5"}`, "bxxx")
}
