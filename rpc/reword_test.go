package rpc_test

import (
	"strings"
	"testing"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Stored rejection texts reach clients reworded, also when a retry gets the stored response.
func TestRejectionsAreReworded(t *testing.T) {
	s := newSite(t)
	s.ok("LeaseService/GrantLease", `{"ttl":"600s","lease_id":1}`)
	s.ok("LeaseService/GrantLease", `{"ttl":"600s","lease_id":2}`)
	s.ok("MutexService/AcquireMutex", `{"name":"m","lease_id":1}`)
	const (
		held     = "the mutex is held by another session"
		acquireM = `{"name":"m","lease_id":2,"request_id":{"client":"c","sequence":1}}`
		schedule = `{"schedule":{"name":"nobody leads","cron":"@yearly","job":{"queue":"q"}}}`
	)
	s.ok("ScheduleService/CreateSchedule", schedule)
	for _, c := range []struct{ method, body, want string }{
		{"MutexService/AcquireMutex", acquireM, held},
		{"MutexService/AcquireMutex", acquireM, held},
		{"LeaseService/GrantLease", `{"ttl":"600s","lease_id":1}`, "lease 1 already exists"},
		{"KVService/Get", `{"key":"k","revision":1000}`, "revision 1000 is in the future"},
		{"ScheduleService/CreateSchedule", schedule, `schedule \"nobody leads\" already exists`},
	} {
		if _, got := s.post(c.method, c.body); !strings.Contains(got, `"message":"`+c.want) {
			t.Errorf("%s %s: got %s, want the message %s", c.method, c.body, got, c.want)
		}
	}

	p := s.pipe()
	p.send(acquire(1, &conclavev1.AcquireMutexRequest{Name: "m", LeaseId: 2}))
	if got := p.reply(1).GetError().GetMessage(); !strings.HasPrefix(got, held) {
		t.Errorf("the pipeline's message is %q, want %q", got, held)
	}
}
