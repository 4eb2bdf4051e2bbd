//go:build linux && amd64

package world

import (
	"slices"
	"time"
)

// sleepers are the goroutines that wait for one resource. Moving their timers saves the goroutine switch
// that a notification would cost. A sleeper may wake early, and must check its condition again.
type sleepers []*alarm

type alarm struct {
	timer *time.Timer
	at    time.Duration
	used  bool
}

func (a *alarm) set(at time.Duration) {
	defer sched.Enter(sched.Enter(0)) // whose timers count true time
	if a.at = at; at == never {
		a.timer.Stop()
	} else {
		a.timer.Reset(at - Now())
	}
}

func (s *sleepers) sleepUntil(at time.Duration) {
	i := slices.IndexFunc(*s, func(a *alarm) bool { return !a.used })
	if i < 0 {
		i, *s = len(*s), append(*s, &alarm{timer: time.NewTimer(time.Hour)})
	}
	a := (*s)[i]
	a.used = true
	a.set(at)
	<-a.timer.C
	a.used = false
}

// wakeBy wakes all sleepers at a time, or earlier.
func (s sleepers) wakeBy(at time.Duration) {
	for _, a := range s {
		if a.used && at < a.at {
			a.set(at)
		}
	}
}
