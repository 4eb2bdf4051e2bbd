package server

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// gcHeadroom is the minimum that a server allocates between two garbage collections. Most
// allocations last for one request, so the live heap is small. With Go's default, a small node
// under load collects its 10 MiB ten times a second, which takes a fifth of its CPU time.
const gcHeadroom = 64 << 20

// keepGCHeadroom delays garbage collections until gcHeadroom is used, unless GOGC is set. It
// affects the whole process.
func keepGCHeadroom() {
	if os.Getenv("GOGC") == "" {
		setGCHeadroom(0)
	}
}

// setGCHeadroom sets the runtime's percentage for the current live heap, and runs again
// after the next collection.
func setGCHeadroom(current int) {
	// GOGC is a percentage of their sum.
	scanned := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"},
	}
	metrics.Read(scanned)
	var live uint64
	for _, s := range scanned {
		live += s.Value.Uint64()
	}
	percent := gcPercent(live)
	if percent != current {
		debug.SetGCPercent(percent)
	}
	next := new([2]*int) // not tiny, so that nothing else keeps it
	runtime.AddCleanup(next, setGCHeadroom, percent)
}

// gcPercent returns how much the heap may grow, in steps, so that it seldom changes. If
// gcHeadroom or more is live, it is Go's default.
func gcPercent(live uint64) int {
	const step = 50
	percent := gcHeadroom * 100 / max(live, gcHeadroom/16) / step * step
	return int(max(percent, 100))
}
