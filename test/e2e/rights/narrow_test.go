package rights

import (
	"fmt"
	"strings"
	"testing"
)

// Guarantee A1.
func TestDeadlockErrorShowsOnlyReadableMutexes(t *testing.T) {
	slow(t)
	s := newGuarded(t)
	for i, test := range []struct {
		permission    string
		shown, hidden []string
	}{
		{`"prefix":"app/","rights":["write"]`, nil, []string{"payroll", "alice", "bob"}},
		{`"prefix":"app/","rights":["read","write"]`, []string{"alice"}, []string{"payroll", "bob"}},
		{`"rights":["read","write"]`, []string{"payroll", "alice", "bob"}, nil},
	} {
		tokens := []string{s.root, s.root, s.user(fmt.Sprint("u", i), `{"thing":"mutex",`+test.permission+`}`)}
		names := []string{fmt.Sprint("app/a", i), fmt.Sprint("payroll", i), fmt.Sprint("app/c", i)}
		var waits []string
		for j, identity := range []string{"alice", "bob", "carol"} {
			lease := s.expect(tokens[j], "LeaseService/GrantLease", fmt.Sprintf(`{"ttl":"600s","card":{"identity":%q}}`, identity), "").text("leaseId")
			held := s.expect(tokens[j], "MutexService/AcquireMutex", fmt.Sprintf(`{"name":%q,"leaseId":%q}`, names[j], lease), "").text("token")
			waits = append(waits, fmt.Sprintf(`{"name":%q,"leaseId":%q,"waitForever":true,"keeps":[{"name":%q,"token":%q}]}`, names[(j+1)%3], lease, names[j], held))
		}
		ended := make(chan answer, 2)
		for j := range 2 {
			go func() { ended <- s.asRoot("MutexService/AcquireMutex", waits[j]) }()
			s.until("MutexService/GetMutex", fmt.Sprintf(`{"name":%q}`, names[j+1]), "position")
		}
		body := s.expect(tokens[2], "MutexService/AcquireMutex", waits[2], "DEADLOCK").body
		for j, word := range append(test.shown, test.hidden...) {
			if want := j < len(test.shown); strings.Contains(body, `"`+word) != want {
				t.Errorf("%s: want %q shown: %v; got %s", test.permission, word, want, body)
			}
		}
		for _, name := range names[1:] {
			s.must("MutexService/BreakMutex", fmt.Sprintf(`{"name":%q,"reason":"done","now":true}`, name))
			<-ended
		}
	}
}

// Guarantee A1.
func TestRunningAScheduleRequiresItsQueue(t *testing.T) {
	slow(t)
	s := newGuarded(t)
	s.must("ScheduleService/CreateSchedule", `{"schedule":{"name":"nightly","cron":"@yearly","job":{"queue":"payments"}}}`)
	own := `{"thing":"queue","prefix":"nightly","rights":["write"]}`
	narrow, wide := s.user("narrow", own), s.user("wide", own, `{"thing":"queue","name":"payments","rights":["write"]}`)
	s.expect(narrow, "ScheduleService/RunSchedule", `{"name":"nightly"}`, "permission_denied")
	s.expect(narrow, "ScheduleService/RunSchedule", `{"name":"nightly2"}`, "not_found")
	s.expect(wide, "ScheduleService/RunSchedule", `{"name":"nightly"}`, `"jobId":"1"`) // the rejected run added no job
}

func TestCounterWriteReturnsTheValue(t *testing.T) {
	slow(t)
	s := newGuarded(t)
	writer := s.user("writer", `{"thing":"counter","rights":["write"]}`)
	s.expect(writer, "CounterService/AddCounter", `{"name":"c","delta":"4711"}`, "4711")
	s.expect(writer, "CounterService/GetCounter", `{"name":"c"}`, "permission_denied")
}

func TestAdminCommandsReachTheAuditLog(t *testing.T) {
	slow(t)
	s := newGuarded(t)
	for _, c := range [][3]string{
		{"BarrierService/BreakBarrier", `{"name":"b","reason":"stuck"}`, `break barrier \"b\": stuck`},
		{"PartitionService/BreakMembership", `{"name":"g","leaseId":"7","reason":"stuck"}`, `break the membership of session 7`},
		{"MutexService/SetMutexLimit", `{"name":"m","limit":"2"}`, `set mutex limit \"m\"`},
		{"ClusterService/CompareHashes", `{}`, "hash shard 1"},
	} {
		if a := s.asRoot(c[0], c[1]); !strings.Contains(s.audit(), `"user":"root","what":"`+c[2]) {
			t.Errorf("%s (%s) is missing from\n%s", c[0], a.body, s.audit())
		}
	}
}
