package server

import (
	"context"
	"errors"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/node"
)

// errNodeEnded ends the notifications for a node that the process may start again.
var errNodeEnded = errors.New("the node has stopped")

// notifySystemd notifies systemd when a node is ready, and that it is stopping once ctx is done. In
// between, it resets the watchdog for as long as the node works. Without systemd, it does nothing.
func notifySystemd(ctx context.Context, running *node.Node, log zerolog.Logger) {
	tell := func(state string) {
		if _, err := daemon.SdNotify(false, state); err != nil {
			log.Warn().Err(err).Str("state", state).Msg("cannot notify systemd")
		}
	}
	if awaitStarted(ctx, running) {
		tell(daemon.SdNotifyReady)
		watchdog, err := daemon.SdWatchdogEnabled(false)
		if err != nil {
			log.Warn().Err(err).Msg("systemd's watchdog is not used")
		}
		if watchdog > 0 {
			resetWatchdog(ctx, running, watchdog, log, tell)
		}
		<-ctx.Done()
	}
	if !errors.Is(context.Cause(ctx), errNodeEnded) {
		tell(daemon.SdNotifyStopping)
	}
}

// awaitStarted waits until a node is ready, and returns false if ctx is done first. A node that steps aside for its disk
// at once is not ready until it returns, but has started like one that stepped aside later.
func awaitStarted(ctx context.Context, running *node.Node) bool {
	for running.Cluster().Condition() != condition.LowDisk {
		select {
		case <-running.Ready():
			return true
		case <-ctx.Done():
			return false
		case <-time.After(time.Second):
		}
	}
	return true
}

// resetWatchdog resets a watchdog that waits for the given time, until ctx is done.
func resetWatchdog(ctx context.Context, running *node.Node, waits time.Duration, log zerolog.Logger, tell func(string)) {
	for {
		check, cancel := context.WithTimeout(ctx, waits/2)
		err := running.Cluster().Works(check)
		cancel()
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			log.Error().Err(err).Msg("this node is unresponsive; systemd will restart it unless it recovers")
		default:
			tell(daemon.SdNotifyWatchdog)
		}
		if !pause.For(ctx, waits/4) {
			return
		}
	}
}
