package conclave

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// The client can learn of the loss of its own session between an error and the return of the function.
func TestOnlyErrorsOfALossContinueWithANewSession(t *testing.T) {
	for name, c := range map[string]struct {
		err       error
		continues bool
	}{
		"rejection":          {&Error{Reason: fault.NotHeld}, true},
		"break":              {&Error{Reason: fault.Broken}, false},
		"abandoned handlers": {&Error{Reason: fault.HandlersAbandoned}, false},
		"application":        {errors.New("no such customer"), false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, runs := dial(t, []string{"http://a"}, network{"a": (&fakeNode{}).handler()}.everywhere()), 0
				err := client.inOwnSessions(t.Context(), nil, func(s *Session) error {
					if runs++; runs > 1 {
						return nil
					}
					Expire(s)
					return c.err
				})
				if c.continues && (err != nil || runs != 2) || !c.continues && !errors.Is(err, c.err) {
					t.Errorf("got %v after %d runs", err, runs)
				}
			})
		})
	}
}
