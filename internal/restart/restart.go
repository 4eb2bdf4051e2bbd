// Package restart starts a node again that has stopped to rebuild damaged data, so that no supervisor is needed.
package restart

import (
	"context"
	"errors"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/pause"
)

// delay is the pause before the next start.
const delay = 500 * time.Millisecond

// AfterDamage calls run, which starts a node and waits until it has stopped, until it returns anything but a Damage.
func AfterDamage[Damage error](ctx context.Context, log zerolog.Logger, run func() error) error {
	for {
		err := run()
		if _, damaged := errors.AsType[Damage](err); !damaged {
			return err
		}
		log.Warn().Msg("restarting to rebuild the damaged data")
		if !pause.For(ctx, delay) {
			return nil
		}
	}
}
