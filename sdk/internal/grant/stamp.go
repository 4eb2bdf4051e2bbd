package grant

import (
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/sessions"
)

// Stamp is a moment in this process, by the monotonic clock, which stops while
// the machine is suspended, and by the boot clock, which does not.
type Stamp struct {
	monotonic time.Time
	boot      time.Duration // 0 if the system has no such clock
	// Cluster is the one whose time counts, if a test makes it pass; 0 if unknown.
	Cluster uint64
}

// Now returns the current moment.
func Now() Stamp {
	return Stamp{monotonic: time.Now(), boot: sinceBoot()}
}

// Age returns the time since the moment, by whichever clock shows more.
func (s Stamp) Age() time.Duration {
	at := time.Now()
	age := at.Sub(s.monotonic)
	if s.boot != 0 {
		age = max(age, recentSinceBoot(at)-s.boot)
	}
	return age + sessions.Passed(s.Cluster, s.monotonic)
}

// bootReading is a reading of the boot clock, and the other clocks just before it.
type bootReading struct {
	monotonic  time.Time
	wall, boot time.Duration
}

var lastBoot atomic.Pointer[bootReading]

// recentSinceBoot is sinceBoot without a system call for every check of a hold. It reuses a reading while
// both the monotonic clock and the wall clock, which a suspend advances, are within a millisecond of it.
// So a wrong wall clock only causes another reading. The result can be a millisecond too high, which is safe.
func recentSinceBoot(at time.Time) time.Duration {
	wall := time.Duration(at.UnixNano())
	if last := lastBoot.Load(); last != nil {
		ran := max(at.Sub(last.monotonic), wall-last.wall)
		if ran < time.Millisecond && wall >= last.wall {
			return last.boot + ran
		}
	}
	boot := sinceBoot()
	lastBoot.Store(&bootReading{at, wall, boot})
	return boot
}

// in returns the moment for a grant of a cluster.
func (s Stamp) in(cluster uint64) Stamp {
	s.Cluster = cluster
	return s
}
