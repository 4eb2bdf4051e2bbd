//go:build unix

package server

import (
	"os"
	"runtime/debug"
	"syscall"

	"github.com/rs/zerolog"
)

// crashBySignal makes a panic or a fatal signal end the process with SIGABRT. By default the status is 2, which
// supervisors take for invalid settings. A core file would contain keys and secrets, so there is none
// unless GOTRACEBACK asks for it.
func crashBySignal(log zerolog.Logger) {
	if os.Getenv("GOTRACEBACK") == "crash" {
		return
	}
	debug.SetTraceback("crash")
	if err := syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}); err != nil {
		log.Warn().Err(err).Msg("cannot disable core files")
	}
	// Linux ignores that limit if it pipes cores to a program. The filter omits all memory from them.
	if err := os.WriteFile("/proc/self/coredump_filter", []byte("0"), 0); err != nil {
		log.Debug().Err(err).Msg("cannot set the filter for core files")
	}
}
