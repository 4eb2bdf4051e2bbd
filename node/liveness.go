package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/pause"
)

// hangTimeout is WatchdogSec of the packaged systemd unit.
const hangTimeout = 30 * time.Second

// liveness applies the check of systemd's watchdog to a node that is aside, for /livez. A restart may cure
// a replica that hangs, but neither a partition nor a full disk.
type liveness struct{ hung atomic.Pointer[error] }

func (l *liveness) run(ctx context.Context, current func() condition.Condition, works func(context.Context) error) {
	for pause.For(ctx, time.Second) {
		var err error
		if current().Aside() {
			check, cancel := context.WithTimeout(ctx, hangTimeout)
			err = works(check)
			cancel()
		}
		l.hung.Store(&err)
	}
}

// err returns the result of the last check.
func (l *liveness) err() error {
	if last := l.hung.Load(); last != nil {
		return *last
	}
	return nil
}
