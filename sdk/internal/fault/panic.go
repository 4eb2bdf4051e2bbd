package fault

import (
	"fmt"
	"runtime"
	"strings"
)

// Callers returns where a panic came from, a line for each function. The deferred function that recovers calls it.
func Callers() string {
	var (
		pcs   [32]uintptr
		lines strings.Builder
	)
	frames := runtime.CallersFrames(pcs[:runtime.Callers(3, pcs[:])])
	for more := true; more; {
		var at runtime.Frame
		if at, more = frames.Next(); !strings.HasPrefix(at.Function, "runtime.") {
			fmt.Fprintf(&lines, "\n%s:%d %s", at.File[strings.LastIndexByte(at.File, '/')+1:], at.Line, at.Function)
		}
	}
	return lines.String()
}
