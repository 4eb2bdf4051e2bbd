package partition

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

// confirmEvery is the interval at which a member checks for a break while its command stops for a rebalance.
const confirmEvery = 500 * time.Millisecond

// tenure is a context that lasts while a command may use its partitions. The context of an assignment
// ends with a rebalance, but the partitions are held until the command has stopped.
type tenure struct {
	context.Context
	end                 context.CancelCauseFunc
	assignment, session context.Context
	// rebalance is closed when the command should stop for a rebalance.
	rebalance chan struct{}
}

// newTenure returns the tenure of an assignment. The caller must end it.
func newTenure(assignment context.Context, s *conclave.Session, group *conclave.Group) *tenure {
	t := &tenure{assignment: assignment, session: s.Context(), rebalance: make(chan struct{})}
	t.Context, t.end = context.WithCancelCause(context.WithoutCancel(assignment))
	go func() {
		select {
		case <-t.Done():
		case <-assignment.Done():
		}
		if t.Err() != nil {
			return
		}
		close(t.rebalance)
		defer context.AfterFunc(t.session, func() { t.end(context.Cause(t.session)) })()
		for pause.For(t.Context, confirmEvery) { // the assignment no longer reports a break
			if err := group.Confirm(t.Context); errors.Is(err, conclave.ErrNotHeld) {
				t.end(&conclave.Error{Reason: "BROKEN", Message: "it was evicted during a rebalance"})
			}
		}
	}()
	return t
}

// Err reads the session's clock, as the SDK's contexts do, so it is right after this process was suspended.
func (t *tenure) Err() error {
	for _, outer := range []context.Context{t.assignment, t.session} {
		if outer.Err() != nil && !errors.Is(context.Cause(outer), conclave.ErrPartitionsChanged) {
			t.end(context.Cause(outer))
		}
	}
	return t.Context.Err()
}
