package grant

import (
	"fmt"
	"os"
	"time"
)

// exitLost is the CLI's exit code for a lost hold.
const exitLost = 4

// exit ends the process. It waits for standard error and the logger only until a timeout, because they may block.
func (all *Sessions) exit(key Key, cause error, timeout time.Duration) {
	written := make(chan struct{})
	go func() {
		defer close(written)
		fmt.Fprintf(os.Stderr, "conclave: exiting, because code is still running under %s %q, which was lost: %q\n", key.KindName(), key.Name, cause)
		all.logs.Flush(timeout)
	}()
	select {
	case <-written:
	case <-time.After(timeout):
	}
	os.Exit(exitLost)
}

// exitTimeout returns how long an exit may wait for its message after the time to stop.
func (s *Session) exitTimeout() time.Duration {
	timeout := slack(s.TTL) / 4
	if s.Presence == nil {
		return timeout
	}
	if broken := s.Deadline.watchOutages(); broken() {
		return min(timeout, s.Presence.grace/16)
	}
	return min(timeout, s.Presence.grace/2) // the streams may break meanwhile
}
