//go:build !linux

package grant

import "context"

// onClockSteps returns at once: this system does not report them.
func onClockSteps(context.Context, func()) {}
