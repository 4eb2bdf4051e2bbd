package grant

import (
	"testing"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Who hears that the session was closed did not close it.
func TestLossOfARevokedSession(t *testing.T) {
	loss := errs.Of(lossOf(errs, &conclavev1.Lost{Cause: "session closed", Reason: "maintenance"}))
	if loss.Error() != "the session was revoked, because: maintenance" {
		t.Error(loss)
	}
}

// A session opens its stream of losses with its first grant: 100,000 sessions
// without grants must not take 100,000 streams.
func TestStreamForLossesOpensLate(t *testing.T) {
	opened := func(s *Session) bool {
		first := false
		s.losses.Do(func() { first = true })
		return !first
	}
	if opened(session(t)) {
		t.Error("a session that has nothing has a stream")
	}
	s := session(t)
	if _, err := s.Admit(t.Context(), Origin{Sent: Now()}, Key{Kind: conclavev1.Lost_KIND_MUTEX, Name: "a", Token: 7}); err != nil {
		t.Fatal(err)
	}
	if !opened(s) {
		t.Error("a session that holds a mutex has no stream")
	}
}
