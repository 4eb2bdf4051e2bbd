package rights

import (
	"context"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Who loses the right to wait loses the place in line with it, in the change that takes the right
// and however the wait was begun, so that nothing is granted to a session that cannot give it back.
func TestPlaceGoesWithRight(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	mine := s.must("LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
	token := s.must("MutexService/AcquireMutex", `{"name":"m","leaseId":"`+mine+`"}`).text("token")
	term := s.must("ElectionService/Campaign", `{"name":"e","leaseId":"`+mine+`"}`).text("term")
	s.must("KVService/Put", `{"key":"lock/0","value":{"text":"first"}}`)

	waiter := s.user("waiter", `{"thing":"mutex","rights":["write"]}`, `{"thing":"election","rights":["write"]}`,
		`{"thing":"queue","rights":["read","write"]}`, `{"thing":"key","rights":["read","write"]}`)
	stays := s.user("stays", `{"thing":"mutex","rights":["write"]}`)
	lease := func(token string) string {
		return s.connect(token, "conclave.v1.LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
	}
	theirs, kept := lease(waiter), lease(stays)

	// line returns how many stand in a line.
	line := func(name string) int {
		looks := map[string][3]string{
			"m": {"MutexService/GetMutex", `{"name":"m"}`, "waiting"}, "e": {"ElectionService/GetElection", `{"name":"e"}`, "waiting"},
			"q": {"QueueService/GetQueue", `{"queue":"q"}`, "waitingWorkers"}, "lock/": {"KVService/Range", `{"span":{"key":"lock/","prefix":true}}`, "count"},
		}
		fields := s.asRoot(looks[name][0], looks[name][1]).fields()
		for _, inner := range []string{"mutex", "election", "stats", "queue"} {
			if found, ok := fields[inner].(map[string]any); ok {
				fields = found
			}
		}
		text, _ := fields[looks[name][2]].(string)
		count, _ := strconv.Atoi(text)
		return count
	}
	lined := func(name string, want int) {
		t.Helper()
		for began := time.Now(); line(name) != want; {
			if time.Since(began) > patience/4 {
				t.Fatalf("%d stand in line %s, want %d", line(name), name, want)
			}
		}
	}

	ended := make(chan answer)
	begin := func(call func(token, call, body string) answer, name, body string) {
		go func() { ended <- call(waiter, name, body) }()
	}
	begin(s.connect, "conclave.v1.MutexService/AcquireMutex", `{"name":"m","leaseId":"`+theirs+`","waitForever":true}`)
	begin(s.pipeline, "conclave.v1.ElectionService/Campaign", `{"name":"e","leaseId":"`+theirs+`","waitForever":true}`)
	begin(s.connect, "conclave.v1.QueueService/ClaimJobs", `{"queue":"q","leaseId":"`+theirs+`","waitForever":true}`)
	begin(s.grpc, "v3lockpb.Lock/Lock", `{"name":"bG9jaw=="}`)
	// wait stands in line for the mutex until ctx is done.
	wait := func(ctx context.Context, token, lease string) (gone chan struct{}) {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.url+"/conclave.v1.MutexService/AcquireMutex",
			strings.NewReader(`{"name":"m","leaseId":"`+lease+`","waitForever":true}`))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Authorization", "Bearer "+token)
		gone = make(chan struct{})
		go func() {
			defer close(gone)
			if res, err := s.http.Do(req); err == nil {
				_ = res.Body.Close()
			}
		}()
		return gone
	}
	// The call of this wait ends before its right does.
	ctx, cancel := context.WithCancel(t.Context())
	gone := wait(ctx, waiter, lease(waiter))
	lined("m", 2)
	cancel()
	<-gone
	wait(t.Context(), stays, kept)
	lined("m", 3)
	lined("e", 1)
	lined("q", 1)
	lined("lock/", 2)

	s.must("AuthService/RevokeRole", `{"user":"waiter","role":"waiter"}`)
	for name, want := range map[string]int{"m": 1, "e": 0, "q": 0} {
		if got := line(name); got != want {
			t.Errorf("%d wait for %s after the right was taken away, want %d", got, name, want)
		}
	}
	for range 4 {
		if a := <-ended; a.code != "permission_denied" && !strings.Contains(a.body, "etcdserver: permission denied") {
			t.Errorf("a wait ended with %s %s", a.code, a.body)
		}
	}
	lined("lock/", 1)
	s.must("MutexService/ReleaseMutex", `{"name":"m","token":"`+token+`"}`)
	s.must("ElectionService/Resign", `{"name":"e","term":"`+term+`"}`)
	if body := s.must("LeaseService/GetLease", `{"leaseId":"`+kept+`"}`).body; !strings.Contains(body, `"mutex/m"`) {
		t.Errorf("the next with the right does not hold the mutex: %s", body)
	}
	if body := s.must("LeaseService/GetLease", `{"leaseId":"`+theirs+`"}`).body; strings.Contains(body, "owns") {
		t.Errorf("the session whose user lost the right has %s", body)
	}
}
