package rpc_test

import (
	"fmt"
	"math"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

// heapUse is the size of the live heap in MiB. Without cgo, Pebble's memtables and block cache
// are on the Go heap. They grow with the accepted writes up to their configured sizes, so they
// are counted apart from the memory that requests hold.
type heapUse struct{ storage, other int }

// withExactCollector runs a test in a process whose garbage collector stops the world. The
// concurrent collector treats everything that is allocated while it marks as live.
func withExactCollector(test func(*testing.T)) func(*testing.T) {
	return func(t *testing.T) {
		const setting = "gcstoptheworld=1"
		if os.Getenv("GODEBUG") == setting {
			test(t)
			return
		}
		testtier.Timed(t) // here, because the collector's pauses would always make the other process late
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.timeout=5m", fmt.Sprint("-test.short=", testing.Short()),
			"-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
		cmd.Env = append(os.Environ(), "GODEBUG="+setting)
		out, err := cmd.CombinedOutput()
		t.Logf("%s", out)
		if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
			t.Errorf("the test process did not pass: %v", err)
		}
	}
}

// watchHeap samples the live heap until growth is called, which returns the peak increase.
func watchHeap() (growth func() heapUse) {
	percent := debug.SetGCPercent(25) // each collection yields one sample
	runtime.GC()
	before, stop, result := liveHeap(), make(chan struct{}), make(chan heapUse)
	go func() {
		var peak heapUse
		for tick, stopped := time.Tick(20*time.Millisecond), false; !stopped; {
			select {
			case <-tick:
			case <-stop:
				runtime.GC()
				stopped = true
			}
			now := liveHeap()
			peak = heapUse{max(peak.storage, now.storage-before.storage), max(peak.other, now.other-before.other)}
		}
		result <- peak
	}()
	return func() heapUse {
		defer debug.SetGCPercent(percent)
		close(stop)
		return <-result
	}
}

// liveHeap returns what the last garbage collection kept, according to the heap profile.
func liveHeap() heapUse {
	var records []runtime.MemProfileRecord
	n, ok := runtime.MemProfile(nil, false)
	for !ok {
		records = make([]runtime.MemProfileRecord, n+50)
		n, ok = runtime.MemProfile(records, false)
	}
	var storage, other float64
	for _, r := range records[:n] {
		size := float64(r.AllocBytes) / float64(r.AllocObjects)
		sampled := 1 - math.Exp(-size/float64(runtime.MemProfileRate)) // the probability, for one object
		if bytes := float64(r.InUseBytes()) / sampled; allocatedForStorage(r.Stack()) {
			storage += bytes
		} else {
			other += bytes
		}
	}
	return heapUse{int(storage) >> 20, int(other) >> 20}
}

// allocatedForStorage reports whether a stack ends in the allocator that Pebble replaces by
// malloc when it has cgo.
func allocatedForStorage(stack []uintptr) bool {
	for frames := runtime.CallersFrames(stack); ; {
		if frame, more := frames.Next(); !more || !strings.HasPrefix(frame.Function, "runtime.") {
			return strings.Contains(frame.Function, "/pebble/") && strings.Contains(frame.Function, "/internal/manual.")
		}
	}
}

// The measurement of TestOverload sees retained requests.
func TestWatchHeap(t *testing.T) {
	simtest.Real(t)
	withExactCollector(func(t *testing.T) { // what earlier tests free meanwhile would offset the growth
		growth := watchHeap()
		var retained [][]byte
		for range (128 << 20) / floodBytes {
			retained = append(retained, make([]byte, floodBytes))
		}
		if grown := growth(); grown.other < 80 || grown.other > 176 || grown.storage > 0 { // six standard deviations
			t.Errorf("128 MiB were measured as %+v MiB", grown)
		}
		runtime.KeepAlive(retained)
	})(t)
}
