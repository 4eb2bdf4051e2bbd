//go:build !linux && !darwin

package queue

import "io"

// outputError returns nil: the state of an output is unknown on this system.
func outputError(io.Writer) error { return nil }
