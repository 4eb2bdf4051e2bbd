package server

import (
	"runtime/debug"

	"github.com/rs/zerolog"
)

// crashBySignal makes a panic end the process with an exception. By default the status is 2, as for invalid settings.
func crashBySignal(zerolog.Logger) { debug.SetTraceback("crash") }
