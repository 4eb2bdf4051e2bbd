package rights

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// Promise A1: no command of a user without a permission in a namespace reaches its log, so none can
// change its state or count against its quotas.
func TestOutsiderReachesNoLog(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	s.must("NamespaceService/CreateNamespace", `{"name":"blue"}`)
	theirs := s.must("LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
	for name, permission := range map[string]string{
		"neighbor": `{"namespace":"blue","rights":["admin"]}`,
		"monitor":  `{"thing":"cluster","rights":["read"]}`,
	} {
		token := s.user(name, permission)
		const id = `"requestId":{"client":"c","sequence":"1"}`
		for _, c := range [][2]string{
			{"LeaseService/GrantLease", `"ttl":"60s"`},
			{"LeaseService/RenewLease", `"leaseId":"` + theirs + `"`},
			{"LeaseService/RenewLease", `"leaseId":"404"`},
			{"LeaseService/RevokeLease", id + `,"leaseId":"` + theirs + `"`},
			{"LeaseService/RevokeLease", id + `,"leaseId":"404"`},
			{"LeaseService/AbandonLease", `"leaseId":"` + theirs + `"`},
			{"KVService/Txn", id},
			{"KVService/Txn", id + `,"success":[{"txn":{}}]`},
			{"MutexService/AcquireLocks", id + `,"ask":1,"leaseId":"404"`},
			{"MutexService/ReleaseLocks", id},
			{"MutexService/CancelLocks", id + `,"ask":1,"leaseId":"404"`},
			{"MutexService/ChangeLock", id},
			{"RegistryService/RegisterInstance", id},
		} {
			for _, call := range []func(token, call, body string) answer{s.connect, s.pipeline} {
				s.wantUnlogged(name, c, func() {
					if a := call(token, "conclave.v1."+c[0], "{"+c[1]+"}"); a.code == "" {
						t.Errorf("%s: %s succeeded: %s", name, c, a.body)
					}
				})
			}
		}
		for _, c := range [][2]string{
			{"etcdserverpb.Lease/LeaseGrant", `{"TTL":"60"}`},
			{"etcdserverpb.Lease/LeaseKeepAlive", `{"ID":"` + theirs + `"}`},
			{"etcdserverpb.Lease/LeaseKeepAlive", `{"ID":"404"}`},
			{"etcdserverpb.Lease/LeaseRevoke", `{"ID":"` + theirs + `"}`},
			{"etcdserverpb.KV/Txn", `{}`},
			{"etcdserverpb.KV/Compact", `{"revision":"1"}`},
			{"v3lockpb.Lock/Lock", `{"name":"bA=="}`},
			{"v3electionpb.Election/Campaign", `{"name":"bA=="}`},
		} {
			s.wantUnlogged(name, c, func() { s.grpc(token, c[0], c[1]) })
		}
		for _, c := range [][2]string{{"PUT", "value=1&ttl=60"}, {"PUT", "dir=true&ttl=60"}, {"PUT", "refresh=true&ttl=60"}, {"POST", "ttl=60"}, {"DELETE", ""}} {
			s.wantUnlogged(name, c, func() {
				if status, body := s.v2(token, c[0], "/v2/keys/a", c[1]); status != http.StatusUnauthorized {
					t.Errorf("%s: v2 %s: %d %s", name, c, status, body)
				}
			})
		}
	}
}

// wantUnlogged fails the test if a call adds a log entry. While a lease exists, the leader also logs its clock
// regularly, so a call that coincides with an entry is repeated.
func (s *site) wantUnlogged(user string, request [2]string, call func()) {
	s.t.Helper()
	for range 4 {
		before := s.applied()
		if call(); s.applied() == before {
			return
		}
	}
	s.t.Fatalf("%s: %s reached the log", user, request)
}

// Promise A2: a wait that fails with PERMISSION_DENIED leaves no grant behind, even if it was granted
// at the moment of the revocation.
func TestDeniedWaitHoldsNothing(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	waiter := s.user("waiter", `{"thing":"mutex","rights":["write"]}`, `{"thing":"election","rights":["write"]}`,
		`{"thing":"queue","rights":["read","write"]}`, `{"thing":"barrier","rights":["write"]}`)
	open := func(token string) string {
		return s.connect(token, "conclave.v1.LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
	}
	owns := func(lease string) bool {
		return strings.Contains(s.must("LeaseService/GetLease", `{"leaseId":"`+lease+`"}`).body, "owns")
	}
	// Each kind has a wait, and the call that grants it; without one, the end of the holder's session does.
	kinds := []struct{ call, fields, grant, grantFields string }{
		{call: "MutexService/AcquireMutex", fields: `"name":%q`},
		{call: "MutexService/AcquireLocks", fields: `"ask":1,"parts":[{"name":%q}]`},
		{call: "ElectionService/Campaign", fields: `"name":%q`},
		{"QueueService/ClaimJobs", `"queue":%q`, "QueueService/Enqueue", `"queue":%q`},
		{"BarrierService/EnterBarrier", `"name":%q,"parties":2`, "BarrierService/EnterBarrier", `"name":%q,"parties":2,"wait":"0.02s","leaseId":"$holder"`},
	}
	for round := range 4 {
		var waits, grants sync.WaitGroup
		var granting []func()
		leases, answers := make([]string, 40), make([]answer, 40)
		for i := range leases {
			kind, name, holder := kinds[i%len(kinds)], fmt.Sprint(round, "-", i), open(s.root)
			body := func(lease string) string {
				return fmt.Sprintf("{"+kind.fields+`,"waitForever":true,"leaseId":%q}`, name, lease)
			}
			call, fields := kind.grant, strings.ReplaceAll(fmt.Sprintf("{"+kind.grantFields+"}", name), "$holder", holder)
			if call == "" {
				s.must(kind.call, body(holder))
				call, fields = "LeaseService/RevokeLease", `{"leaseId":"`+holder+`"}`
			}
			granting = append(granting, func() { s.asRoot(call, fields) })
			leases[i] = open(waiter)
			waits.Go(func() { answers[i] = s.connect(waiter, "conclave.v1."+kind.call, body(leases[i])) })
			for began := time.Now(); !owns(leases[i]); {
				if time.Since(began) > patience {
					t.Fatalf("%s does not wait", kind.call)
				}
			}
		}
		for first := range 4 {
			grants.Go(func() {
				for i := first; i < len(granting); i += 4 {
					if granting[i](); i == 4*round {
						grants.Go(func() { s.asRoot("AuthService/RevokeRole", `{"user":"waiter","role":"waiter"}`) })
					}
				}
			})
		}
		grants.Wait()
		waits.Wait()
		for i, a := range answers {
			if a.code != "" && owns(leases[i]) {
				t.Errorf("%s failed with %s, but its session has the grant", kinds[i%len(kinds)].call, a.body)
			}
		}
		s.must("AuthService/GrantRole", `{"user":"waiter","role":"waiter"}`)
	}
}
