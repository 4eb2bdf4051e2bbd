package rights

import (
	"fmt"
	"strings"
	"testing"
)

// grants is a user's session with one grant of each kind, all named after the user.
type grants struct {
	token string
	vars  *strings.Replacer
}

func (s *site) takeGrants(user string) grants {
	token := s.user(user, `{"rights":["read","write"]}`)
	lease := s.expect(token, "LeaseService/GrantLease", `{"ttl":"3600s"}`, "").text("leaseId")
	take := func(call, fields string) answer {
		return s.expect(token, call, fmt.Sprintf(`{%s,"leaseId":%q}`, strings.ReplaceAll(fields, "$name", user), lease), "")
	}
	first := func(a answer, list, field string) string {
		return fmt.Sprint(a.fields()[list].([]any)[0].(map[string]any)[field])
	}
	s.must("QueueService/Enqueue", `{"queue":"`+user+`"}`)
	claim := take("QueueService/ClaimJobs", `"queue":"$name","claimFor":"3600s"`)
	share := take("MutexService/AcquireLocks", `"parts":[{"name":"$name/shared","units":"1"}],"ask":"1"`)
	take("PartitionService/JoinGroup", `"name":"$name","of":2`)
	s.expect(token, "RegistryService/RegisterInstance", fmt.Sprintf(`{"instance":{"service":%q,"id":"1","address":"10.0.0.1:80","leaseId":%q}}`, user, lease), "")
	return grants{token, strings.NewReplacer(
		"$name", user, "$lease", lease, "$job", first(claim, "jobs", "jobId"), "$receipt", first(claim, "jobs", "receipt"),
		"$share", fmt.Sprintf(`{"name":"%s/shared","slot":%v,"token":%q}`, user, share.fields()["slots"].([]any)[0], share.text("token")),
		"$token", take("MutexService/AcquireMutex", `"name":"$name"`).text("token"),
		"$term", take("ElectionService/Campaign", `"name":"$name"`).text("term"),
		"$round", take("BarrierService/EnterBarrier", `"name":"$name","parties":1,"waitForever":true`).text("round"),
	)}
}

var releases = [][2]string{
	{"MutexService/ReleaseMutex", `"name":"$name","token":"$token"`},
	{"MutexService/ReleaseLocks", `"holds":[$share]`},
	{"ElectionService/Resign", `"name":"$name","term":"$term"`},
	{"QueueService/NackJob", `"queue":"$name","jobId":"$job","receipt":"$receipt","notFailed":true,"reason":"unwritten","stack":"unwritten"`},
	{"BarrierService/LeaveBarrier", `"name":"$name","round":"$round","leaseId":"$lease"`},
	{"PartitionService/LeaveGroup", `"name":"$name","leaseId":"$lease"`},
	{"RegistryService/DeregisterInstance", `"service":"$name","id":"1","leaseId":"$lease"`},
}

// wantDenied fails the test unless a call is denied without reaching the log.
func (s *site) wantDenied(token, call, fields string) {
	s.t.Helper()
	s.wantUnlogged("a user without permissions", [2]string{call, fields}, func() { s.expect(token, call, "{"+fields+"}", "permission_denied") })
}

// Promise A1: the owner of a session gives up its grants without any permission, and learns nothing
// about its successors. A retry gets the same response.
func TestOwnerReleases(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	for user, door := range map[string]func(token, call, body string) answer{"unary": s.connect, "pipelined": s.pipeline} {
		own := s.takeGrants(user)
		next := s.must("LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
		successors := make(chan answer, 2)
		for call, show := range map[string]string{"MutexService/AcquireMutex": "MutexService/GetMutex", "ElectionService/Campaign": "ElectionService/GetElection"} {
			go func() {
				successors <- s.asRoot(call, fmt.Sprintf(`{"name":%q,"leaseId":%q,"waitForever":true}`, user, next))
			}()
			s.until(show, `{"name":"`+user+`"}`, next)
		}
		s.must("AuthService/RevokeRole", fmt.Sprintf(`{"user":%q,"role":%[1]q}`, user))

		for i, r := range releases {
			body := own.vars.Replace(fmt.Sprintf(`{%s,"requestId":{"client":"$name","sequence":"%d"}}`, r[1], i+1))
			first := door(own.token, "conclave.v1."+r[0], body)
			if first.code != "" || strings.Contains(first.body, "next") {
				t.Errorf("%s: %s %s", r[0], first.code, first.body)
			}
			s.wantUnlogged(user, r, func() {
				if again := door(own.token, "conclave.v1."+r[0], body); again.code != "" || s.json(again.fields()) != s.json(first.fields()) {
					t.Errorf("the retry of %s: %s %s, want %s", r[0], again.code, again.body, first.body)
				}
			})
			s.wantDenied(own.token, r[0], own.vars.Replace(r[1])) // the grant has ended
		}
		for range 2 {
			if a := <-successors; a.code != "" {
				t.Errorf("a successor got %s", a.body)
			}
		}
		if lease := s.must("LeaseService/GetLease", own.vars.Replace(`{"leaseId":"$lease"}`)); strings.Contains(lease.body, "owns") {
			t.Errorf("the session is left with %s", lease.body)
		}
		if job := s.must("QueueService/GetJob", own.vars.Replace(`{"queue":"$name","jobId":"$job"}`)).body; !strings.Contains(job, "READY") || strings.Contains(job, "unwritten") {
			t.Errorf("the returned job is %s", job)
		}
	}
}

// Promises A1, A2: owning a session allows nothing else.
func TestOwnerOnlyReleases(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	ownerless := s.must("LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
	ownerlessToken := s.must("MutexService/AcquireMutex", `{"name":"old","leaseId":"`+ownerless+`"}`).text("token")
	s.must("AuthService/AddUser", `{"name":"root","password":"secret"}`)
	s.must("AuthService/EnableAuth", `{}`)
	s.root = s.login("root")
	own, other := s.takeGrants("own"), s.takeGrants("other")
	const id = `,"requestId":{"client":"c","sequence":"1"}`
	released := other.vars.Replace(releases[0][1]) + id
	s.must("AuthService/RevokeRole", `{"user":"own","role":"own"}`)

	const job = `"queue":"$name","jobId":"$job","receipt":"$receipt"`
	for _, c := range [][2]string{
		{"QueueService/AckJob", job},
		{"QueueService/BuryJob", job},
		{"QueueService/ExtendClaim", job},
		{"QueueService/NackJob", job}, // with the backoff
		{"QueueService/NackJob", job + `,"notFailed":true,"delay":"1s"`},
		{"ElectionService/Resign", `"name":"$name","term":"$term","to":"somebody"`},
		{"ElectionService/Proclaim", `"name":"$name","term":"$term"`},
		{"BarrierService/LeaveBarrier", `"name":"$name","round":"$round","leaseId":"$lease","waitForever":true`},
		{"MutexService/ChangeLock", `"hold":{"name":"$name","token":"$token"}`},
		{"MutexService/ReleaseMutex", `"name":"$name","token":"1"`},
		{"MutexService/ReleaseMutex", `"name":"old","token":"` + ownerlessToken + `"`},
		{"MutexService/CancelAcquire", `"name":"old","leaseId":"` + ownerless + `"`},
		{"MutexService/ReleaseLocks", `"holds":[$share,` + other.vars.Replace("$share") + `]`},
		{"RegistryService/DeregisterInstance", `"service":"$name","id":"1"`},
		{"RegistryService/DeregisterInstance", `"service":"other","id":"1","leaseId":"$lease"`},
		{"PartitionService/LeaveGroup", `"name":"other","leaseId":"$lease"`},
		{"KVService/Txn", `"success":[{"releaseLocks":{"holds":[$share]}}]`},
	} {
		s.wantDenied(own.token, c[0], own.vars.Replace(c[1]))
	}
	for _, r := range releases {
		s.wantDenied(own.token, r[0], other.vars.Replace(r[1]))
	}
	s.expect(other.token, releases[0][0], "{"+released+"}", "")
	s.wantDenied(own.token, releases[0][0], released) // another user's stored response

	for _, c := range [][2]string{
		{"MutexService/CancelAcquire", `"name":"other"`},
		{"MutexService/CancelLocks", `"names":["other/shared"],"ask":"1"`},
		{"ElectionService/CancelCampaign", `"name":"other"`},
		{"QueueService/CancelClaim", `"queue":"other"`},
		{"CounterService/CancelAwait", `"name":"other"`},
		{"BarrierService/CancelBarrier", `"name":"other"`},
	} {
		fields := c[1] + `,"leaseId":"$lease"`
		s.wantDenied(own.token, c[0], other.vars.Replace(fields))
		s.wantUnlogged("own", c, func() { s.expect(own.token, c[0], "{"+own.vars.Replace(fields)+"}", "not_found") })
	}
	s.expect(own.token, "MutexService/CancelLocks", own.vars.Replace(`{"names":["$name/shared"],"ask":"1","leaseId":"$lease"}`), "released")

	s.must("AuthService/RevokeTokens", `{"name":"own"}`)
	s.expect(own.token, releases[0][0], "{"+own.vars.Replace(releases[0][1])+"}", "unauthenticated")
}

// Promise A1: without a permission, a member yields only the partitions that the group asks for.
func TestOwnerYields(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	own := s.takeGrants("own")
	s.until("PartitionService/GetGroup", `{"name":"own"}`, "token")
	group := s.must("PartitionService/GetGroup", `{"name":"own"}`).body
	_, token, _ := strings.Cut(strings.ReplaceAll(group, " ", ""), `"token":"`)
	token, _, _ = strings.Cut(token, `"`)
	yield := func(first, last int) string {
		return own.vars.Replace(fmt.Sprintf(`"name":"own","leaseId":"$lease","partitions":[{"first":%d,"last":%d,"token":%q}]`, first, last, token))
	}
	s.must("AuthService/RevokeRole", `{"user":"own","role":"own"}`)
	const call = "PartitionService/YieldPartitions"
	s.wantDenied(own.token, call, yield(1, 1))

	next := s.must("LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
	s.must("PartitionService/JoinGroup", `{"name":"own","of":2,"leaseId":"`+next+`"}`)
	s.until("PartitionService/GetGroup", `{"name":"own"}`, "surplus")
	s.wantDenied(own.token, call, yield(0, 1))
	s.expect(own.token, call, "{"+yield(1, 1)+"}", "")
}

// Promise A1: a role that may release a hold in a transaction may also guard that transaction with it, and with nothing else.
func TestGuardOfAReleaseNeedsNoRead(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	token := s.user("writer", `{"rights":["write"]}`)
	lease := s.expect(token, "LeaseService/GrantLease", `{"ttl":"3600s"}`, "").text("leaseId")
	hold := fmt.Sprintf(`{"name":"m","token":%q}`, s.expect(token, "MutexService/AcquireMutex", `{"name":"m","leaseId":"`+lease+`"}`, "").text("token"))
	term := fmt.Sprintf(`{"name":"e","term":%q}`, s.expect(token, "ElectionService/Campaign", `{"name":"e","leaseId":"`+lease+`"}`, "").text("term"))
	release, resign := `{"releaseLocks":{"holds":[`+hold+`]}}`, `{"resign":`+term+`}`
	guards := `"guards":[{"mutex":` + hold + `},{"election":` + term + `}]`
	s.wantDenied(token, "KVService/Txn", guards+`,"success":[`+release+`]`)
	s.wantDenied(token, "KVService/Txn", guards+`,"success":[`+resign+`]`)
	s.wantDenied(token, "KVService/Txn", `"guards":[{"mutex":{"name":"m","token":"1000"}}],"success":[`+release+`]`)
	s.expect(token, "KVService/Txn", `{`+guards+`,"success":[`+release+`,{"txn":{"success":[`+resign+`]}}]}`, "")
}

// Promises A1, R12, R14: a user without any permission cancels its own requests and abandons its own session, but
// nothing of another user.
func TestOwnerCancelsWithoutPermissions(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	own, other := s.takeGrants("own"), s.takeGrants("other")
	request := func(user string, n int) string { return fmt.Sprintf(`{"client":%q,"sequence":"%d"}`, user, n) }
	acquire := func(g grants, name, id string) answer {
		return s.connect(g.token, "conclave.v1.MutexService/AcquireMutex",
			g.vars.Replace(`{"name":"`+name+`","leaseId":"$lease","separate":true,"waitForever":true,"requestId":`+id+`}`))
	}
	for user, g := range map[string]grants{"own": own, "other": other} {
		if a := acquire(g, "$name/granted", request(user, 1)); a.code != "" {
			t.Fatal(a.body)
		}
	}
	s.must("AuthService/RevokeRole", `{"user":"own","role":"own"}`)
	isHeld := func(name string) bool {
		return strings.Contains(s.must("MutexService/GetMutex", `{"name":"`+name+`"}`).body, `"hold"`)
	}

	s.wantDenied(own.token, "LeaseService/CancelRequest", `"request":`+request("other", 1))
	s.wantDenied(own.token, "LeaseService/CancelRequest", `"request":`+request("unknown", 1))
	s.wantDenied(own.token, "LeaseService/AbandonLease", other.vars.Replace(`"leaseId":"$lease"`))
	for _, n := range []int{1, 1, 2} { // the last has not arrived
		s.expect(own.token, "LeaseService/CancelRequest", `{"request":`+request("own", n)+`}`, "")
	}
	if isHeld("own/granted") || !isHeld("own") {
		t.Error("the cancellation has not ended exactly its own grant")
	}
	s.expect(own.token, "LeaseService/AbandonLease", own.vars.Replace(`{"leaseId":"$lease"}`), "")
	if isHeld("own") || !isHeld("other") || !isHeld("other/granted") {
		t.Error("the abandonment has not ended exactly the holds of its own session")
	}
	s.must("AuthService/GrantRole", `{"user":"own","role":"own"}`)
	if a := acquire(own, "$name/late", request("own", 2)); !strings.Contains(a.body, "WAIT_CANCELED") || isHeld("own/late") {
		t.Errorf("a request that arrives after its cancellation got %s", a.body)
	}
}
