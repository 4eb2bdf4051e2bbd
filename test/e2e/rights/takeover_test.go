package rights

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Promise G10.
func TestTakeoverNeedsTheSameUser(t *testing.T) {
	slow(t)
	s := newGuarded(t)
	const write = `{"thing":"service","rights":["write"]}`
	owner, other := s.user("owner", write), s.user("other", write)
	session, err := dialSDK(t, s.url, conclave.WithUser("owner", "secret")).NewSession(t.Context())
	testkit.Must(t, err)
	registration, err := session.Register(t.Context(), conclave.Instance{Service: "web", ID: "1", Address: "10.0.0.1:80"})
	testkit.Must(t, err)
	takeOver := func(token, want string) {
		t.Helper()
		lease := s.expect(token, "LeaseService/GrantLease", `{"ttl":"600s"}`, "").text("leaseId")
		s.expect(token, "RegistryService/RegisterInstance", fmt.Sprintf(
			`{"instance":{"service":"web","id":"1","address":"10.0.0.2:80","leaseId":%q},"formerLeaseIds":["%d"]}`, lease, session.ID()), want)
	}

	takeOver(other, "already_exists")
	testkit.Must(t, registration.Drain(t.Context()))

	takeOver(owner, "10.0.0.2:80")
	select {
	case <-registration.Context().Done():
		if cause := context.Cause(registration.Context()); !errors.Is(cause, conclave.ErrLost) {
			t.Errorf("the former registration ended with %v", cause)
		}
	case <-time.After(patience):
		t.Error("the former registration has not ended")
	}
}
