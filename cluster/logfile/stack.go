package logfile

import (
	"runtime"
	"strings"
)

// calledFrom reports whether the name of one of the nearest callers ends with function.
func calledFrom(function string) bool {
	pcs := make([]uintptr, 8)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs)])
	for {
		frame, more := frames.Next()
		if strings.HasSuffix(frame.Function, function) {
			return true
		}
		if !more {
			return false
		}
	}
}
