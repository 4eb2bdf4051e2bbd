package conclave

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// Promise T5: timers stand still during a suspend, and a holder may only be waiting for Done.
func TestSuspendEndsTheSessionPromptly(t *testing.T) {
	if sinceBoot() == 0 {
		t.Skip("this system has no separate boot clock")
	}
	synctest.Test(t, func(t *testing.T) {
		c := dial(t, []string{"http://a"}, network{"a": (&fakeNode{}).handler()}.everywhere(), WithoutPipeline())
		s := session(t, c)
		<-time.After(time.Second)

		// After a suspend, every stamp is older by the boot clock alone.
		s.deadline.mu.Lock()
		s.deadline.sent.boot -= time.Hour
		s.deadline.mu.Unlock()
		c.suspends.mu.Lock()
		c.suspends.since.boot -= time.Hour
		c.suspends.mu.Unlock()

		if took := endsAfter(s.Context(), time.Now()); took > suspendTick || !errors.Is(context.Cause(s.Context()), ErrSessionExpired) {
			t.Errorf("the session ended %v after the resume: %v", took, context.Cause(s.Context()))
		}
	})
}
