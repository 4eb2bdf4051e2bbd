package conclave

import (
	"testing"
	"testing/synctest"

	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// The service rejects a member whose session has ended, and the client can learn why before the member returns.
func TestRejectionBeforeALossContinuesWithANewSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, runs := dial(t, []string{"http://a"}, network{"a": (&fakeNode{}).handler()}.everywhere()), 0
		err := c.inOwnSessions(t.Context(), nil, func(s *Session) error {
			if runs++; runs > 1 {
				return nil
			}
			Expire(s)
			return &Error{Reason: fault.NotHeld}
		})
		if err != nil || runs != 2 {
			t.Errorf("got %v after %d runs, want success in the second", err, runs)
		}
	})
}
