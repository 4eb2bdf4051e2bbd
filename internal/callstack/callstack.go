// Package callstack tells which function of a library has made a callback, where the library's interface does not.
package callstack

import (
	"runtime"
	"strings"
)

// depth is the number of callers that are examined.
const depth = 128

// Has reports whether the calling goroutine is in a function whose qualified name ends with suffix.
func Has(suffix string) bool {
	var pcs [depth]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	for {
		frame, more := frames.Next()
		if strings.HasSuffix(frame.Function, suffix) {
			return true
		}
		if !more {
			return false
		}
	}
}
