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
	s.must("MutexService/BreakMutex", `{"name":"payroll","reason":"done"}`)
	<-ended
}
