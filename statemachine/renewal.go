package statemachine

import (
	"context"

	"github.com/conclavehq/conclave/internal/keys"
	"github.com/conclavehq/conclave/recipes"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// RenewalDeadline returns the log clock at which the lease ends that an encoded command renews. ok is
// false for any other command, for a lease that has ended, and if the state cannot be read.
func (m *Machine) RenewalDeadline(command []byte) (ms int64, ok bool) {
	namespace, lease, ok := entry.Renewal(command)
	if !ok {
		return 0, false
	}
	view, err := m.view()
	if err != nil {
		return 0, false
	}
	defer finishRead(view, &err)
	remaining := recipes.LeaseRemaining(m.newReader(context.Background(), view, keys.Namespace(namespace)), lease)
	return loadShard(view).GetClockMs() + remaining, remaining > 0 && view.Err() == nil
}
