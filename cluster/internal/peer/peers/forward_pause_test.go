package peers

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestCommandsThatMayWaitShareAMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pause = 50 * time.Millisecond
		f := newForwarder(nil)
		defer f.stop()
		// sends proposes one command for each pause, and checks the time and size of the next message.
		sends := func(want time.Duration, pauses ...time.Duration) {
			t.Helper()
			began := time.Now()
			for _, pause := range pauses {
				go func() { _, _ = f.propose(t.Context(), 2, []Proposal{{Pause: pause}}, nil) }()
				synctest.Wait()
			}
			<-f.wake
			if took, n := time.Since(began), len(f.next().GetProposals()); took != want || n != len(pauses) {
				t.Errorf("%v: %d commands were sent after %v, want all after %v", pauses, n, took, want)
			}
		}
		sends(0, pause) // no message precedes it
		sends(pause, pause, pause, pause)
		sends(pause/5, pause, pause/5, pause)
		sends(0, pause, 0)
		sends(pause, pause)
	})
}
