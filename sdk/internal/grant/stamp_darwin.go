package grant

import (
	"time"

	"golang.org/x/sys/unix"
)

// sinceBoot returns the time since the machine started. On macOS this clock includes sleep, and
// Go's monotonic clock does not.
func sinceBoot() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &ts); err != nil {
		return 0
	}
	return time.Duration(ts.Nano())
}
