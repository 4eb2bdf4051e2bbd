package testtier

import (
	"os"
	"runtime"
	"sync"
	"testing"
	"time"
)

// LateMark is the line with which a failed test asks the command gotest to run it again, alone.
const LateMark = "inconclusive: the machine was late"

// ViolationMark is part of the output of a failure that no delay can explain, such as a lost update. It prevents a repetition.
const ViolationMark = "a guarantee is violated"

const (
	// A round of the probe has probeSleeps sleeps of probeSleep each. The machine is late if a round lasts
	// tolerance longer than that, whether it has stalled once or has delayed each wakeup.
	probeSleeps, probeSleep = 10, 20 * time.Millisecond
	tolerance               = 100 * time.Millisecond
)

// probe measures how late this process wakes up, while a test needs that.
var probe struct {
	sync.Mutex
	// worst has the largest delay of a round during each running test.
	worst map[testing.TB]time.Duration
	// round is closed at the end of the current round, and nil if there is none.
	round chan struct{}
}

// Timed declares that a test has a bound in real time. If it fails, and the machine was late or overloaded
// while it ran, it logs LateMark. Call it after t.Parallel.
func Timed(t testing.TB) {
	probe.Lock()
	defer probe.Unlock()
	if _, declared := probe.worst[t]; declared {
		return
	}
	if probe.round == nil {
		probe.worst, probe.round = make(map[testing.TB]time.Duration), make(chan struct{})
		go measure()
	}
	probe.worst[t] = 0
	t.Cleanup(func() {
		if t.Failed() && (WasLate(t) || isOverloaded(os.DirFS("/proc"), runtime.NumCPU())) {
			t.Log(LateMark)
		}
		probe.Lock()
		defer probe.Unlock()
		delete(probe.worst, t)
	})
}

// WasLate reports whether the machine has been late since a test called Timed. It waits for the end of the current round.
func WasLate(t testing.TB) bool {
	probe.Lock()
	round := probe.round
	probe.Unlock()
	<-round
	probe.Lock()
	defer probe.Unlock()
	return probe.worst[t] >= tolerance
}

// measure runs rounds until no test is left.
func measure() {
	for needed := true; needed; {
		began := time.Now()
		for i := 0; i < probeSleeps && isNeeded(); i++ {
			time.Sleep(probeSleep)
		}
		delay := time.Since(began) - probeSleeps*probeSleep
		probe.Lock()
		for t, worst := range probe.worst {
			probe.worst[t] = max(worst, delay)
		}
		close(probe.round)
		if probe.round, needed = nil, len(probe.worst) > 0; needed {
			probe.round = make(chan struct{})
		}
		probe.Unlock()
	}
}

func isNeeded() bool {
	probe.Lock()
	defer probe.Unlock()
	return len(probe.worst) > 0
}
